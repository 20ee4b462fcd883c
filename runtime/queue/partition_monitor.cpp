// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/partition_monitor.hpp>

#include <coppice/actors/detail/metric_registry.hpp>
#include <coppice/runtime/queue/detail/delivery_limiter.hpp>
#include <coppice/runtime/queue/detail/partition_schedule.hpp>

#include <utility>

namespace coppice::detail {

namespace {

constexpr tick unhealthy_wait_ms = 60'000, backlog_report_interval_ms = 1'000;
constexpr tick throughput_interval_ms = 10'000;

std::array<metric_series*, 5> gauge_series(const delivery_limiter& queue) noexcept {
  return {&queue.waiting, &queue.awaiting_retry, &queue.in_flight, &queue.dead, &queue.paused};
}

}  // namespace

partition_monitor::partition_monitor(delivery_limiter& queue, health_board& health)
    : queue_(queue),
      backlog_(health, {queue.path, "has a due message that has waited for over a minute", true}) {
  const auto all = gauge_series(queue_);
  for (std::size_t i = 0; i < gauges_.size(); ++i) all[i]->put_in(gauges_[i]);
}

partition_monitor::~partition_monitor() {
  const auto all = gauge_series(queue_);
  for (std::size_t i = 0; i < gauges_.size(); ++i) all[i]->take_out(gauges_[i]);
}

void partition_monitor::set_active(bool is_active) noexcept {
  if (std::exchange(is_active_, is_active) != is_active)
    queue_.active_partitions += is_active ? 1 : -1;
  if (!is_active) set_backlog(false, 0);
}

void partition_monitor::set_backlog(bool has_backlog, tick now) noexcept {
  if (std::exchange(has_backlog_, has_backlog) != has_backlog)
    queue_.progress->on_backlog(has_backlog, now);
}

void partition_monitor::update(const partition_schedule& schedule, std::size_t dead_letters,
                               bool is_paused, tick now) noexcept {
  const std::size_t numbers[] = {schedule.size() - schedule.in_flight(), schedule.awaiting_retry(),
                                 schedule.in_flight(), dead_letters, is_paused};
  for (std::size_t i = 0; i < gauges_.size(); ++i)
    gauges_[i].store(static_cast<double>(numbers[i]), std::memory_order_relaxed);
  set_backlog(is_active_ && schedule.size() > 0, now);
  const tick passed = now - interval_start_;
  if (passed < throughput_interval_ms) return;
  handled_recently_ = passed < 2 * throughput_interval_ms ? handled_ - handled_before_interval_ : 0;
  handled_before_interval_ = handled_;
  interval_start_ = now;
}

void partition_monitor::on_handled(tick now) {
  ++handled_;
  queue_.count_handled(now);
}

void partition_monitor::report_idle(tick retry_due) noexcept {
  if (retry_due != 0) backlog_.raise(retry_due + unhealthy_wait_ms);
  else backlog_.clear();
}

void partition_monitor::report_backlog(tick due_since, tick now) noexcept {
  next_backlog_report_ = now + backlog_report_interval_ms;
  backlog_.raise(due_since + unhealthy_wait_ms);
}

}  // namespace coppice::detail
