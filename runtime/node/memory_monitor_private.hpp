// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/http/metrics.hpp>
#include <coppice/runtime/node/memory_reader_private.hpp>
#include <coppice/runtime/node/memory_rules_private.hpp>
#include <coppice/runtime/node/node_log_private.hpp>

#include <atomic>
#include <chrono>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace coppice::detail {

/// The shell around `memory_rules`. It has its own thread, because all workers may be busy while
/// the memory fills. Thread-safe.
class memory_monitor {
 public:
  memory_monitor(core& home, node_log& log, memory_reader reader);

  /// Before the actor system stops.
  void stop() { thread_ = {}; }
  /// Empty unless the pressure has been high within the last seconds.
  std::string problem() const;
  /// See `memory_rules::verdict`.
  bool is_exhausted() const noexcept { return is_exhausted_; }
  void add_metrics(std::vector<http::metric>& to) const;

 private:
  using clock = std::chrono::steady_clock;

  std::chrono::milliseconds step();
  void return_free_memory();
  void report(const memory_rules::verdict& latest, clock::time_point now);

  core& home_;
  node_log& log_;
  memory_reader reader_;
  memory_rules rules_;
  clock::time_point next_process_scan_{}, next_trim_{}, peak_until_{}, quiet_until_{};
  bool is_trim_due_ = false, has_children_ = false;
  std::atomic<bool> is_exhausted_{false};

  mutable std::mutex mutex_;  ///< protects the next two members
  memory_usage usage_;
  memory_rules::verdict peak_;  ///< the highest pressure of the last seconds
  std::jthread thread_;
};

}  // namespace coppice::detail
