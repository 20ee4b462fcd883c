// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/broker_actor.hpp>
#include <coppice/runtime/queue/detail/partition_actor.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/supervision/children.hpp>

#include <concepts>
#include <functional>
#include <memory>
#include <string>
#include <utility>

namespace coppice::detail {

/// The group of a queue's partitions. Throws `bad_result` if the spec is invalid.
group_options partition_group(const cell& parent, const queue_options& spec, bool has_consumer);

/// The parts of a queue that depend on its event type.
struct queue_type {
  const event_type& event;
  const schema& fields;
  bool keyed;
  ref<> (*add_partitions)(children& to, const group_options& group,
                          const std::shared_ptr<delivery_limiter>& queue);
  ref<> (*add_bridge)(children& to, const child_options& spec, const bridge_arguments& arguments);
};

/// Returns the address that producers hold. Throws `bad_result` if the spec is invalid, or if the
/// events have a key and the queue's broker would reorder them.
ref<> add_queue(children& to, const queue_options& spec, const ref<>& consumer,
                const queue_type& type);

/// The body of `children::queue`.
template <class E>
struct queue_builder {
  static ref<E> add(children& to, const queue_options& spec, const ref<E>& consumer) {
    constexpr bool replies_done = requires { requires std::same_as<typename E::reply, done>; };
    constexpr bool has_name = !wire_name<E>().empty();
    static_assert(replies_done,
                  "coppice: a queue acknowledges an event when it is stored, not when it is "
                  "handled: give the event `using reply = coppice::done;`");
    static_assert(has_name || !replies_done,
                  "coppice: a queued event outlives this program: give it a `static constexpr "
                  "std::string_view name`");
    if constexpr (replies_done && has_name) {
      const ref<> address = add_queue(
          to, spec, consumer,
          {event_type_of<E>, schema_of<E>(), keyed_event<E>, &add_partitions, &add_bridge});
      return detail_ref::make<ref<E>>(detail_ref::get(address));
    } else {
      return {};
    }
  }

 private:
  static ref<> add_partitions(children& to, const group_options& group,
                              const std::shared_ptr<delivery_limiter>& queue) {
    return to.keyed<partition_actor<E>>(group, queue);
  }
  static ref<> add_bridge(children& to, const child_options& spec,
                          const bridge_arguments& arguments) {
    return to.add<broker_actor<E>>(spec, arguments);
  }
};

}  // namespace coppice::detail
