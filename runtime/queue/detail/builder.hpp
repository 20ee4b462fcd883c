// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/broker_actor.hpp>
#include <coppice/runtime/queue/detail/partition_actor.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/supervision/children.hpp>

#include <concepts>
#include <memory>
#include <string>
#include <utility>

namespace coppice::detail {

/// The group of a queue's partitions. Throws `bad_result` if the spec is invalid.
group_spec partition_group(const cell& parent, const queue_spec& spec, bool has_consumer);
bool runs_here(const cell& parent, const group_spec& group);
/// Null if the queue is kept in the store. Throws `bad_result` if its events are `keyed` and the
/// broker would reorder them.
std::shared_ptr<event_broker> open_publisher(const cell& parent, const std::string& queue,
                                             bool keyed);

/// The body of `children::queue`.
template <class E>
struct queue_builder {
  static ref<E> add(children& to, const queue_spec& spec, const ref<E>& consumer) {
    constexpr bool replies_done = requires { requires std::same_as<typename E::reply, done>; };
    constexpr bool has_name = !wire_name<E>().empty();
    static_assert(replies_done,
                  "coppice: a queue acknowledges an event when it is stored, not when it is "
                  "handled: give the event `using reply = coppice::done;`");
    static_assert(has_name || !replies_done,
                  "coppice: a queued event outlives this program: give it a `static constexpr "
                  "std::string_view name`");
    if constexpr (replies_done && has_name) return add_checked(to, spec, consumer);
    else return {};
  }

 private:
  static ref<E> add_checked(children& to, const queue_spec& spec, const ref<E>& consumer) {
    cell& parent = *detail_ref::get(to.self());
    const group_spec group = partition_group(parent, spec, detail_ref::get(consumer) != nullptr);
    auto queue = std::make_shared<delivery_limiter>(
        parent, spec, cell_ptr{detail_ref::get(consumer)}, event_type_of<E>, schema_of<E>());
    const auto made = to.keyed<partition_actor<E>>(group, queue);
    queue_registry::of(parent.home()).add(spec.id, cell_ptr{detail_ref::get(made)});
    ref<E> partitions = detail_ref::make<ref<E>>(detail_ref::get(made));
    auto publisher = open_publisher(parent, spec.id, keyed_event<E>);
    if (!publisher) return partitions;
    return to.add<broker_actor<E>>(
        {.id = spec.id + "-broker", .capacity = lane::max_capacity, .own_thread = true},
        std::move(queue), std::move(publisher), partitions, runs_here(parent, group));
  }
};

}  // namespace coppice::detail
