// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/outbox/inbox_private.hpp>

#include <coppice/runtime/durable/outbox_buffer_private.hpp>
#include <coppice/runtime/queue/detail/builder.hpp>
#include <coppice/runtime/queue/outbox/inbox_policy_private.hpp>

#include <memory>

namespace coppice::detail {

/// It gets its messages from outbox rows only.
class inbox_partition final : public basic_partition_actor<> {
 public:
  static constexpr std::uint32_t always = inbox_partitions;
  using basic_partition_actor::basic_partition_actor;
};
template <>
inline constexpr bool is_queue_partition<inbox_partition> = true;

start_child_call start_inbox(const receiver_ptr& of) {
  const child_options spec{.id = of->queue.id};
  if (of->build_broker_inbox) return start_supervisor(spec, of->build_broker_inbox);
  return start_supervisor(spec, [of](children& below) {
    cell& parent = *detail_ref::get(below.self());
    const auto limiter = std::make_shared<delivery_limiter>(
        parent, of->queue, of->address, event_type_of<stored_message>, schema_of<stored_message>(),
        outbox_source{of->backlog->id, &make_inbox_policy});
    const auto made =
        below.keyed<inbox_partition>(partition_group(parent, of->queue, true), limiter);
    queue_registry::of(parent.home())
        .add(*limiter, cell_ptr{detail_ref::get(made)}, inbox_partitions);
  });
}

}  // namespace coppice::detail
