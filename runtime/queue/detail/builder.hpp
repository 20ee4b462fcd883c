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
group_spec partition_group(const cell& parent, const queue_spec& spec, bool has_consumer);
bool runs_here(const cell& parent, const group_spec& group);
/// Null if the queue is kept in the store. Throws `bad_result` if its events are `keyed` and the
/// broker would reorder them.
std::shared_ptr<event_broker> open_publisher(const cell& parent, const std::string& queue,
                                             bool keyed);

/// Makes a queue a receiver of outbox messages. `address`: the ref that producers hold.
void declare_queue(const queue_spec& spec, cell& address,
                   std::function<void(children&)> build_broker_inbox);
/// The queue that holds outbox messages until a broker has them.
queue_spec broker_inbox_of(const queue_spec& spec);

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
    auto publisher = open_publisher(parent, spec.id, keyed_event<E>);
    auto queue = make_limiter(parent, spec, consumer, publisher ? std::string{} : spec.id);
    ref<E> partitions = add_partitions(to, group, queue);
    if (!publisher) {
      declare_queue(spec, *detail_ref::get(partitions), nullptr);
      return partitions;
    }
    ref<E> bridge = to.add<broker_actor<E>>(
        {.id = spec.id + "-broker", .capacity = lane::max_capacity, .own_thread = true},
        std::move(queue), std::move(publisher), partitions, runs_here(parent, group));
    declare_queue(spec, *detail_ref::get(bridge), [spec, bridge](children& below) {
      cell& supervisor = *detail_ref::get(below.self());
      const queue_spec inbox = broker_inbox_of(spec);
      add_partitions(below, partition_group(supervisor, inbox, true),
                     make_limiter(supervisor, inbox, bridge, spec.id));
    });
    return bridge;
  }

  /// `receiver`: whose outbox rows the partitions adopt; empty: none.
  static std::shared_ptr<delivery_limiter> make_limiter(cell& parent, const queue_spec& spec,
                                                        const ref<E>& consumer,
                                                        std::string receiver) {
    return std::make_shared<delivery_limiter>(parent, spec, cell_ptr{detail_ref::get(consumer)},
                                              event_type_of<E>, schema_of<E>(),
                                              outbox_source{std::move(receiver)});
  }

  static ref<E> add_partitions(children& to, const group_spec& group,
                               const std::shared_ptr<delivery_limiter>& queue) {
    const auto made = to.keyed<partition_actor<E>>(group, queue);
    cell* const partitions = detail_ref::get(made);
    queue_registry::of(partitions->home()).add(group.id, cell_ptr{partitions});
    return detail_ref::make<ref<E>>(partitions);
  }
};

}  // namespace coppice::detail
