// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/crash/death_report_private.hpp>
#include <coppice/runtime/dashboard/timeline_private.hpp>
#include <coppice/runtime/http/api.hpp>
#include <coppice/supervision/report.hpp>

#include <array>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

namespace coppice::dashboard {

/// Turns a node's reports into its timeline. Beyond a rate limit for each kind, a report is only
/// counted, without a lock or any formatting. Thread-safe.
class timeline_recorder {
 public:
  static constexpr std::uint32_t max_events_per_second = 20;  ///< of one kind

  void on_crash(const crash_report& c) noexcept;
  /// Not for a termination that `on_crash` has covered.
  void on_report(const supervisor_report& r) noexcept;
  /// Not for crashes and failed starts, which the two functions above cover.
  void on_failure(const detail::failed_work& failure) noexcept;
  /// Keeps the report with its own time, if it is of this `node`.
  void on_death(const detail::death_report& r, const std::string& node) noexcept;
  void on_parked(const missing_child& child) noexcept;
  /// Keeps the runtime's records of overloads, modes and failovers, which have the level `info` or
  /// a higher one.
  void on_log(const log_record& r) noexcept;
  void on_audit(const http::audit_record& a) noexcept;
  void add(event_kind kind, const std::string& subject, const std::string& text) noexcept;

  std::vector<timeline_event> newest_first();

 private:
  struct alignas(64) gate {
    std::atomic<std::int64_t> second{0};  ///< since 1970
    std::atomic<std::uint32_t> admitted{0};  ///< in that second
    std::atomic<std::uint64_t> suppressed{0};
  };

  bool admit(event_kind kind);
  void keep(timeline_event event);
  void keep_suppressed(event_kind kind);

  std::array<gate, event_kinds> gates_;
  std::mutex mutex_;
  timeline events_;
};

}  // namespace coppice::dashboard
