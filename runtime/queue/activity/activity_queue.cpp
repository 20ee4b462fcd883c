// SPDX-License-Identifier: BSD-3-Clause
// The queue that holds activities: its partitions, their policy, and adding it to a tree.
#include <coppice/runtime/queue/detail/activity_calls.hpp>

#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/queue/activity/results_private.hpp>
#include <coppice/runtime/queue/detail/builder.hpp>
#include <coppice/runtime/queue/queue_policy_private.hpp>

#include <memory>
#include <string>

namespace coppice::detail {

/// It gets its messages from outbox rows only.
class activity_partition final : public basic_partition_actor<> {
 public:
  static constexpr std::uint32_t always = queue_lanes;
  using basic_partition_actor::basic_partition_actor;
};
template <>
inline constexpr bool is_queue_partition<activity_partition> = true;

namespace {

class activity_policy final : public queue_policy {
 public:
  activity_policy(const delivery_limiter& queue, const cell& here, std::uint32_t index)
      : queue_policy(queue, here, index),
        results_(*queue.source.activity,
                 here.home().metrics.own(metric_kind::counter, "coppice_activities_failed_total",
                                         "Activities whose callers got a failure as the result.",
                                         {{"queue", queue.spec.id}}),
                 queue.spec.retry.initial_delay.count()) {}

  /// A finished activity must not start again, so each delivery waits for the version check.
  std::size_t early_window() const override { return 0; }
  activity_results* results() noexcept override { return &results_; }

 private:
  activity_results results_;
};

std::unique_ptr<partition_policy> make_activity_policy(delivery_limiter& queue, const cell& here,
                                                       std::uint32_t index) {
  return std::make_unique<activity_policy>(queue, here, index);
}

void refuse_broker(const cell& parent, const std::string& id) {
  const queue_registry& queues = queue_registry::of(parent.home());
  if (!queues.open_broker || !queues.open_broker(id)) return;
  throw bad_result{
      error{errc::invalid,
            "activity \"" + id +
                "\": an activity commits its result together with its removal, so it "
                "cannot use a broker: remove its [[queue]] entry from the cluster file",
            parent.path()}};
}

void warn_of_repeats(cell& parent, const std::string& id) {
  if (!listens(parent, log_level::warning)) return;
  const log_field fields[] = {{"activity", id}};
  log(parent, log_level::warning,
      "a durable worker can apply an activity twice: give its event an `idempotency_key`", fields);
}

}  // namespace

cell_ptr add_activity(children& to, const queue_options& spec, const ref<>& worker,
                      const activity_type& type) {
  cell& parent = *detail_ref::get(to.self());
  const group_options group = partition_group(parent, spec, static_cast<bool>(worker));
  refuse_broker(parent, spec.id);
  if (worker && detail_ref::get(worker)->type().durable && !type.has_idempotency_key)
    warn_of_repeats(parent, spec.id);
  const auto queue = std::make_shared<delivery_limiter>(
      parent, spec, cell_ptr{detail_ref::get(worker)}, type.request, type.request_fields,
      outbox_source{spec.id, &make_activity_policy, &type});
  cell_ptr partitions{detail_ref::get(to.keyed<activity_partition>(group, queue))};
  queue_registry::of(parent.home()).add(*queue, partitions);
  durable_registry& registry = durable_registry::of(parent.home());
  registry.add_event(spec.id, type.request_fields);
  registry.declare(spec.id, {.what = receiver::kind::queue, .address = partitions, .queue = spec});
  return partitions;
}

cell_ptr find_activity_partitions(const actor_base& here, std::string_view id,
                                  const event_type& request) {
  const std::string name{id};
  const queue_registry& queues = queue_registry::of(cell_of::get(here).home());
  cell_ptr found = queues.find(name);
  // The partitions of an ordinary queue accept its event themselves.
  if (found && is_same_event(queues.type_of(name).event, request) && !found->accepts(request))
    return found;
  throw bad_result{error{errc::not_found,
                         "no builder has added an activity with the id '" + name +
                             "' and the event " + std::string{request.type_name} +
                             " on this node yet",
                         here.path()}};
}

}  // namespace coppice::detail
