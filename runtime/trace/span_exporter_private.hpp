// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/trace/collector_private.hpp>
#include <coppice/runtime/trace/export_queue_private.hpp>
#include <coppice/runtime/trace/otlp_private.hpp>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

namespace coppice::detail {

/// Milliseconds of the steady clock.
tick steady_ms() noexcept;

/// Sends spans to a collector from a thread of its own. Thread-safe.
class span_exporter {
 public:
  using reporter = std::function<void(bool is_warning, const std::string& text)>;

  /// `report` is called on the exporter's thread, until `stop` returns.
  span_exporter(std::unique_ptr<collector> to, span_source source, reporter report);
  ~span_exporter() { stop(std::chrono::milliseconds{0}); }
  span_exporter(const span_exporter&) = delete;
  span_exporter& operator=(const span_exporter&) = delete;

  /// Never blocks: the span is dropped and counted if too many wait.
  void add(const span_record& x);
  /// Sends the waiting spans for up to `deadline`, and drops the rest. Call it from one thread.
  void stop(std::chrono::milliseconds deadline);
  export_counts counts() const;

 private:
  void run();
  /// False: the collector has not taken the batch.
  bool send_batch(std::unique_lock<std::mutex>& lock);
  void report_change(const std::string& problem);

  const std::unique_ptr<collector> collector_;
  const span_source source_;
  const reporter report_;
  bool has_problem_ = false;  ///< as last reported
  std::atomic<tick> stop_at_{0};  ///< 0: it is not stopping
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  export_queue queue_;
  std::thread thread_;
};

}  // namespace coppice::detail
