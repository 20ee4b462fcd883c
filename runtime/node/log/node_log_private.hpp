// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/rate_limit.hpp>
#include <coppice/actors/detail/unready.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/crash/throw_sites_private.hpp>
#include <coppice/runtime/dashboard/timeline_recorder_private.hpp>
#include <coppice/runtime/http/api.hpp>
#include <coppice/runtime/node/log/log_writer_private.hpp>
#include <coppice/runtime/node/node.hpp>

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace spdlog {
class logger;
}

namespace coppice {

/// EX_SOFTWARE: the process exits because a handler does not return.
inline constexpr int exit_stuck = 70;

/// The exported names of the counters in `node_metrics`.
inline constexpr http::counter_row<node_metrics> node_counters[] = {
    {"coppice_crashes_total", "Exceptions in handlers, and other abnormal exits of children.",
     &node_metrics::crashes},
    {"coppice_start_errors_total", "Starts of children that failed.", &node_metrics::start_errors},
    {"coppice_shutdown_errors_total", "Children that did not stop as asked.",
     &node_metrics::shutdown_errors},
    {"coppice_exhausted_total", "Supervisors that gave up.", &node_metrics::exhausted},
    {"coppice_restarts_total", "Restarts of children after failures.", &node_metrics::restarts},
    {"coppice_parked", "Children that are parked because all restart attempts failed.",
     &node_metrics::parked, http::metric_type::gauge},
    {"coppice_stalls_total", "Handlers that ran for longer than the stall limit.",
     &node_metrics::stalls},
    {"coppice_log_records_left_out_total", "Log records over the rate limit.",
     &node_metrics::log_left_out},
    {"coppice_log_records_dropped_total",
     "Log records dropped because the log could not be written in time.",
     &node_metrics::log_dropped},
    {"coppice_log_write_errors_total", "Writes of the log that failed.",
     &node_metrics::log_write_errors},
};

/// Turns reports from the actor system and supervisors into log records and metrics. Logging never
/// blocks the reporter; see `detail::log_writer`.
class node_log final : public observer, public supervision_observer {
 public:
  explicit node_log(const node_options& options);

  void on_report(const supervisor_report& r) noexcept override;
  void on_end(const exit_reason& why) noexcept override;
  void on_stuck(const std::string& path) noexcept override;
  void on_backoff(backoff_step step, const missing_child& child) noexcept override;
  void on_dead_letter(const dead_letter& d) noexcept override;
  void on_stall(const stall& s) noexcept override;
  void on_crash(const crash_report& c) noexcept override;
  void on_missing_worker(const std::string& why) noexcept override;
  void on_log(const log_record& r) noexcept override;
  void on_readiness(const readiness& r) noexcept override;

  /// Serves as `failure_account::listener`.
  void on_failure(const detail::failed_work& failure, bool is_due_for_log) noexcept;
  /// Call it once for each episode, because it has no rate limit.
  void on_starvation() noexcept;
  /// A crashing process halts its handlers on purpose, while it reports the crash.
  void ignore_stalls_for(std::chrono::milliseconds time) noexcept {
    ignores_stalls_until_ = std::chrono::steady_clock::now() + time;
  }
  /// Logs a cluster event. Warnings have their own rate limit.
  void remark(cluster_options::weight how, const std::string& text) noexcept;
  /// Logs an HTTP server event. It has its own rate limit, because clients can trigger it at will.
  void http(const std::string& text) noexcept;
  /// Logs an administrative action. Allowed and denied actions each have their own rate limit, so
  /// that neither other records nor denied attempts crowd out the allowed ones.
  void audit(const http::audit_record& a) noexcept;
  void info(const std::string& text);
  void critical(const std::string& text);
  /// Reopens the log file after external rotation (SIGHUP). Thread-safe, but not async-signal-safe.
  /// Does not block, and does nothing without a file.
  void reopen() noexcept;
  /// Waits until all records are written, a second at most.
  void flush() noexcept;
  /// Why the node is not ready although its tree runs: the paths of actors with their reasons.
  std::vector<std::string> unready() { return unready_.reasons(); }
  /// Logs the counts of suppressed records that are still unreported. Call it before the actor
  /// system shuts down.
  void close() noexcept;
  node_metrics metrics() const noexcept;

  /// Gets the reports regardless of the log level.
  dashboard::timeline_recorder timeline;
  std::function<void()> when_ended;
  /// Called before the process exits because of a stuck actor.
  std::function<void(const std::string& path)> when_stuck;

 private:
  enum class topic : std::uint8_t {
    progress,
    crash,
    start_error,
    shutdown_error,
    exhausted,
    dead_letter,
    stall,
    remark,
    warning,
    http,
    refused_change,
    backoff,
    failure
  };
  static constexpr std::size_t topics = 13;

  std::optional<std::uint64_t> admit(topic about, std::uint64_t already_left_out = 0) noexcept;
  /// Each actor class has its own rate limit, so a noisy class does not suppress others.
  std::optional<std::uint64_t> admit(std::string_view actor_class) noexcept;
  std::optional<std::uint64_t> admit(detail::rate_limit& limit, std::uint64_t left_out) noexcept;

  /// Logs an error, with the stack if `why` is the first exception from its throw site.
  void log_exit(const exit_reason& why, const std::string& text);
  void count(std::uint64_t node_metrics::*which, std::uint64_t more = 1) noexcept;

  const node_options& options_;
  mutable node_metrics counts_{};  ///< changed and read by `std::atomic_ref`
  std::atomic<std::chrono::steady_clock::time_point> ignores_stalls_until_{};
  detail::log_writer writer_;
  std::shared_ptr<spdlog::logger> log_, audit_log_;
  std::mutex mutex_;
  std::vector<detail::rate_limit> limits_;  ///< by topic
  std::unordered_map<std::string_view, detail::rate_limit> class_limits_;
  detail::unready_actors unready_;
  detail::throw_sites throws_;  ///< last, because its thread writes to the log
};

}  // namespace coppice
