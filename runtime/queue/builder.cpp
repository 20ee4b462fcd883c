// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/builder.hpp>

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

namespace coppice::detail {

bool runs_here(const cell& parent, const group_spec& group) {
  return context_of(parent).has_role(group.role);
}

group_spec partition_group(const cell& parent, const queue_spec& spec, bool has_consumer) {
  if (const auto valid = validate(spec); !valid) throw bad_result{valid.error()};
  group_spec group{.id = spec.id, .role = spec.role};
  group.child.start_deadline = std::chrono::hours{1};  // a partition reads its backlog
  if (runs_here(parent, group) && !has_consumer && !spec.role.empty())
    throw bad_result{error{errc::invalid,
                           "queue \"" + spec.id + "\": this node has the role " + spec.role +
                               ", which delivers the queue's events, but no consumer: pass a "
                               "consumer's ref",
                           parent.path()}};
  if (!has_consumer) group.role = "(of no node)";
  return group;
}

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

queue_spec broker_inbox_of(const queue_spec& spec) {
  return as_queue({.most = spec.most}, derived_id(spec.id, ".inbox"), {});
}

void declare_queue(const queue_spec& spec, cell& address,
                   std::function<void(children&)> build_broker_inbox) {
  queue_spec adopter = build_broker_inbox ? broker_inbox_of(spec) : spec;
  durable_registry::of(address.home())
      .declare(spec.id, {.what = receiver::kind::queue,
                         .address = cell_ptr{&address},
                         .queue = std::move(adopter),
                         .build_broker_inbox = std::move(build_broker_inbox)});
}

}  // namespace coppice::detail
