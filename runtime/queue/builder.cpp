// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/builder.hpp>

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/supervision/detail/owned_subtree.hpp>
#include <coppice/supervision/group_declarations_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

namespace coppice::detail {

namespace {

bool runs_here(const cell& parent, const group_options& group) {
  return context_of(parent).has_role(group.role);
}

/// Null if the queue is kept in the store.
std::shared_ptr<event_broker> open_publisher(const cell& parent, const std::string& queue,
                                             bool keyed) {
  const queue_registry& registry = queue_registry::of(parent.home());
  auto broker = registry.open_broker ? registry.open_broker(queue) : nullptr;
  if (!broker || !keyed || broker->partitioned()) return broker;
  throw bad_result{
      error{errc::invalid,
            "queue \"" + queue +
                "\": its events have a `key`, and its broker does not keep their order "
                "over redeliveries: remove its [[queue]] entry from the cluster file, "
                "so that it is kept in the store, or use Kafka",
            parent.path()}};
}

/// The queue that holds outbox messages until a broker has them.
queue_options broker_inbox_of(const queue_options& spec) {
  return as_queue({.capacity = spec.capacity, .report_after = spec.report_after},
                  derived_id(spec.id, ".inbox"), {});
}

/// Makes a queue a receiver of outbox messages. `address`: the ref that producers hold.
void declare_queue(const queue_options& spec, cell& address,
                   std::function<void(children&)> build_broker_inbox) {
  queue_options adopter = build_broker_inbox ? broker_inbox_of(spec) : spec;
  durable_registry::of(address.home())
      .declare(spec.id, {.what = receiver::kind::queue,
                         .address = cell_ptr{&address},
                         .queue = std::move(adopter),
                         .build_broker_inbox = std::move(build_broker_inbox)});
}

/// `receiver`: whose outbox rows the partitions adopt; empty: none.
std::shared_ptr<delivery_limiter> make_limiter(cell& parent, const queue_options& spec,
                                               const ref<>& consumer, const queue_type& type,
                                               std::string receiver) {
  return std::make_shared<delivery_limiter>(parent, spec, cell_ptr{detail_ref::get(consumer)},
                                            type.event, type.fields,
                                            outbox_source{std::move(receiver)});
}

ref<> add_registered_partitions(children& to, const group_options& group, const queue_type& type,
                                const std::shared_ptr<delivery_limiter>& queue) {
  ref<> made = type.add_partitions(to, group, queue);
  cell* const partitions = detail_ref::get(made);
  queue_registry::of(partitions->home()).add(*queue, cell_ptr{partitions});
  return made;
}

}  // namespace

group_options partition_group(const cell& parent, const queue_options& spec, bool has_consumer) {
  refuse_in_subtree(parent, "queue", spec.id);
  if (const auto valid = validate(spec); !valid) throw bad_result{valid.error()};
  group_options group{.id = spec.id, .role = spec.role};
  group.child.start_deadline = std::chrono::hours{1};  // a partition reads its backlog
  if (runs_here(parent, group) && !has_consumer && !spec.role.empty())
    throw bad_result{error{errc::invalid,
                           "queue \"" + spec.id + "\": this node has the role " + spec.role +
                               ", which delivers the queue's events, but no consumer: pass a "
                               "consumer's ref",
                           parent.path()}};
  if (!has_consumer && spec.role.empty()) group.role = role_of_no_node;
  return group;
}

ref<> add_queue(children& to, const queue_options& spec, const ref<>& consumer,
                const queue_type& type) {
  cell& parent = *detail_ref::get(to.self());
  group_options group = partition_group(parent, spec, static_cast<bool>(consumer));
  auto publisher = open_publisher(parent, spec.id, type.keyed);
  if (publisher && !consumer) group.role = role_of_no_node;  // its consumer need not be a node
  auto queue = make_limiter(parent, spec, consumer, type, publisher ? std::string{} : spec.id);
  ref<> partitions = add_registered_partitions(to, group, type, queue);
  durable_registry::of(parent.home()).add_event(spec.id, type.fields);
  if (!publisher) {
    declare_queue(spec, *detail_ref::get(partitions), nullptr);
    return partitions;
  }
  ref<> bridge = type.add_bridge(
      to, {.id = spec.id + "-broker", .capacity = lane::max_capacity, .own_thread = true},
      {std::move(queue), std::move(publisher), cell_ptr{detail_ref::get(partitions)},
       runs_here(parent, group)});
  declare_queue(spec, *detail_ref::get(bridge), [spec, bridge, type](children& below) {
    cell& supervisor = *detail_ref::get(below.self());
    const queue_options inbox = broker_inbox_of(spec);
    add_registered_partitions(below, partition_group(supervisor, inbox, true), type,
                              make_limiter(supervisor, inbox, bridge, type, spec.id));
  });
  return bridge;
}

}  // namespace coppice::detail
