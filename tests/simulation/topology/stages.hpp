// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "durable_handler.hpp"
#include "subscriber.hpp"

#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/single/singleton.hpp>

namespace topology {

/// Returns the topic. `subscribers` gets the consumers of the further subscriptions.
template <class E>
ref<E> add_topic(children& tree, const handler_options& options, const ref<E>& next,
                 std::vector<ref<read_state>>& subscribers) {
  const plan& p = options.shared->planned;
  const ref<E> topic = tree.topic<E>(p.stages[options.stage].group);
  tree.subscribe(p.stages[options.stage].queue, topic, next);
  for (const subscription_plan& s : p.subscriptions) {
    subscribers.emplace_back();
    if (options.node < s.first_node) continue;
    const auto consumer = tree.singleton<subscriber>(s.queue.id + "_consumer", options.shared, &s);
    tree.subscribe(s.queue, topic, consumer);
    subscribers.back() = consumer;
  }
  return topic;
}

/// Adds one stage of the plan to a node's tree, in front of `options.next`.
inline inlet add_stage(children& tree, const handler_options& options) {
  const stage& s = options.shared->planned.stages[options.stage];
  const bool has_keys = options.shared->planned.keys > 0;
  const auto any_message = [](const auto& to) { return inlet{to, to, to}; };
  const auto keyed_only = [](const auto& to) { return inlet{to, {}, to}; };
  const auto index_of = [&](const ref<>& group) -> ref<find_keys> {
    if (!options.shared->planned.uses_rows()) return {};
    return tree.index<durable_handler, &stored_state::indexed>(s.id + "_index", group);
  };
  switch (s.kind) {
    case part::plain: return any_message(tree.add<plain_handler>(s.group.child, options));
    case part::replicas: return any_message(tree.replicas<plain_handler>(s.group, options));
    case part::singleton: return any_message(tree.singleton<plain_handler>(s.group, options));
    case part::durable_singleton: {
      const auto to = tree.singleton<durable_handler>(s.group, options);
      return {to, to, to, to, to, {}, index_of(to)};
    }
    case part::keyed: return keyed_only(tree.keyed<plain_handler>(s.group, options));
    case part::durable_keyed: {
      const auto to = tree.keyed<durable_handler>(s.group, options);
      return {to, {}, to, to, to, {}, index_of(to)};
    }
    case part::guard:
      if (has_keys) return {.keyed = tree.guard(s.guard, options.next.keyed)};
      return {.keyless = tree.guard(s.guard, options.next.keyless)};
    case part::queue:
      if (has_keys) return {.keyed = tree.queue(s.queue, options.next.keyed)};
      return {.keyless = tree.queue(s.queue, options.next.keyless)};
    case part::topic: {
      inlet to;
      if (has_keys) to.keyed = add_topic(tree, options, options.next.keyed, to.subscribers);
      else to.keyless = add_topic(tree, options, options.next.keyless, to.subscribers);
      return to;
    }
  }
  return {};
}

}  // namespace topology
