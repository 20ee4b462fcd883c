// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/health.hpp>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace coppice::detail {

class delivery_limiter;
class partition_schedule;

/// Publishes a partition's state on its node: gauges, throughput, and the health of its backlog.
class partition_monitor {
 public:
  /// Both must outlive the monitor.
  partition_monitor(delivery_limiter& queue, health_board& health);
  ~partition_monitor();
  partition_monitor(const partition_monitor&) = delete;
  partition_monitor& operator=(const partition_monitor&) = delete;

  /// Whether the partition counts in `delivery_limiter::active_partitions`.
  void set_active(bool is_active) noexcept;
  /// Sets the gauges, and begins the next throughput interval when it is due.
  void update(const partition_schedule& schedule, std::size_t dead_letters, bool is_paused,
              tick now) noexcept;

  void on_handled(tick now);
  /// Since the partition was opened on this node.
  std::uint64_t handled() const noexcept { return handled_; }
  /// In the last interval of ten seconds.
  std::uint64_t handled_recently() const noexcept { return handled_recently_; }

  /// Nothing is deliverable or in flight. `retry_due`: the next retry; 0: there is none.
  void report_idle(tick retry_due) noexcept;
  /// The oldest message whose handler has not started has been due since `due_since`.
  void report_backlog(tick due_since, tick now) noexcept;
  /// When to call `report_backlog` again.
  tick next_backlog_report() const noexcept { return next_backlog_report_; }

 private:
  void set_backlog(bool has_backlog, tick now) noexcept;

  delivery_limiter& queue_;
  bool is_active_ = false, has_backlog_ = false;
  /// Waiting, awaiting retry, in flight, dead, paused.
  std::array<std::atomic<double>, 5> gauges_{};
  std::uint64_t handled_ = 0, handled_before_interval_ = 0, handled_recently_ = 0;
  tick interval_start_ = 0;
  health_signal backlog_;
  tick next_backlog_report_ = 0;
};

}  // namespace coppice::detail
