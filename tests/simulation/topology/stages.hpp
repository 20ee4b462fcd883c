// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "actors.hpp"

#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/single/single.hpp>

namespace topology {

/// Adds one stage of the plan to a node's tree, in front of `options.next`.
inline inlet add_stage(children& tree, const handler_options& options) {
  const stage& s = options.shared->planned.stages[options.stage];
  const bool has_keys = options.shared->planned.keys > 0;
  const auto any_message = [](const auto& to) { return inlet{to, to, to}; };
  const auto keyed_only = [](const auto& to) { return inlet{to, {}, to}; };
  switch (s.kind) {
    case part::plain: return any_message(tree.add<plain_handler>(s.group.child, options));
    case part::replicas: return any_message(tree.replicas<plain_handler>(s.group, options));
    case part::singleton: return any_message(tree.single<plain_handler>(s.group, options));
    case part::durable_singleton:
      return any_message(tree.single<durable_handler>(s.group, options));
    case part::keyed: return keyed_only(tree.keyed<plain_handler>(s.group, options));
    case part::durable_keyed: return keyed_only(tree.keyed<durable_handler>(s.group, options));
    case part::guard:
      if (has_keys) return {.keyed = tree.guard(s.guard, options.next.keyed)};
      return {.keyless = tree.guard(s.guard, options.next.keyless)};
    case part::queue:
      if (has_keys) return {.keyed = tree.queue(s.queue, options.next.keyed)};
      return {.keyless = tree.queue(s.queue, options.next.keyless)};
  }
  return {};
}

}  // namespace topology
