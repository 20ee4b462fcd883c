// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/http/metrics.hpp>
#include <coppice/runtime/node/log/node_log_private.hpp>
#include <coppice/runtime/node/memory_reader_private.hpp>
#include <coppice/runtime/node/memory_rules_private.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace coppice::detail {

class buffer_budget;

/// The shell around `memory_rules`. It has its own thread, because all workers may be busy while
/// the memory fills. Thread-safe.
class memory_monitor {
 public:
  /// These are called on any thread, until `stop`.
  struct hooks {
    std::function<bool()> is_otherwise_ready{};
    std::function<void()> on_exhausted{};  ///< may be null
    /// Called every second while a backlog delays the node's readiness. May be null.
    std::function<void()> extend_start{};
  };
  static constexpr const char* exhaustion =
      "the node has refused requests for lack of memory for five minutes";

  memory_monitor(core& home, node_log& log, memory_reader reader, hooks to_node);
  ~memory_monitor();

  /// Before the actor system stops.
  void stop() { thread_ = {}; }
  /// Empty unless the pressure has been high within the last seconds.
  std::string problem() const;
  /// Empty unless a starting node refuses requests. Until the node has been ready, each call takes
  /// a reading, which includes all that the start has allocated.
  std::string why_not_ready();
  /// Calls `then` once, on any thread, as soon as `why_not_ready` is empty.
  void when_ready(std::function<void()> then);
  /// See `memory_rules::verdict`.
  bool is_exhausted() const noexcept { return is_exhausted_; }
  void add_metrics(std::vector<http::metric>& to) const;

 private:
  using clock = std::chrono::steady_clock;

  std::chrono::milliseconds step();
  memory_rules::verdict measure(bool is_otherwise_ready);
  memory_reading read();
  void scan();
  std::optional<std::uint64_t> used_of(std::uint64_t limit);
  /// False: it is too early for that.
  bool return_free_memory();
  void report(const memory_rules::verdict& latest, clock::time_point now);

  core& home_;
  node_log& log_;
  const hooks hooks_;
  std::atomic<bool> is_exhausted_{false}, has_been_ready_{false}, is_trim_due_{false};
  clock::time_point next_scan_{};  ///< only for the monitor's thread
  const std::shared_ptr<buffer_budget> buffers_;

  std::mutex trimming_;
  clock::time_point next_trim_{};

  std::mutex reading_;  ///< no other lock is taken under it
  memory_reader reader_;

  std::mutex measuring_;  ///< protects the next group of members, and is locked before `mutex_`
  memory_rules rules_;
  bool has_children_ = false;
  std::uint64_t backlog_ = 0;
  std::function<void()> when_ready_;
  clock::time_point peak_until_{}, quiet_until_{};

  mutable std::mutex mutex_;  ///< protects the next two members
  memory_usage usage_;
  memory_rules::verdict peak_;  ///< the highest pressure of the last seconds
  std::jthread thread_;
};

}  // namespace coppice::detail
