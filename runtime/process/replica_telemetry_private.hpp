// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/process/frames_private.hpp>

#include <atomic>
#include <functional>
#include <map>

/// Brings the log records, readiness, dead letters and metrics of a replica's process to its node.
namespace coppice::detail {

class telemetry_sender final : public observer {
 public:
  /// `send` is called from any thread.
  telemetry_sender(std::uint8_t lowest_level, std::function<void(const frame_bytes&)> send);

  void on_log(const log_record& r) noexcept override;
  void on_readiness(const readiness& said) noexcept override;
  /// Sends the metrics and dead letters, if they have changed. One thread at a time.
  void send_counts(const core& home);

 private:
  void send(const frames::head& head) const;

  const std::function<void(const frame_bytes&)> send_;
  frame_bytes last_metrics_;
  dead_letter_counts last_letters_{};
};

/// Records them as those of `replica`. False: the frame is damaged.
class telemetry_receiver {
 public:
  explicit telemetry_receiver(cell& replica) noexcept : replica_(replica) {}
  ~telemetry_receiver();

  bool take(const frames::log_entry& entry);
  bool take(const frames::readiness& said);
  bool take(const frames::label& given);
  bool take(const frames::dead_letters& lost);
  bool take(const frames::metrics& now);

 private:
  /// What the process has contributed to a series.
  struct share {
    std::atomic<double> value{0};
    decltype(metric_reading::sample::buckets) buckets{};
  };
  void merge(metric_kind kind, const metric_reading::sample& now, metric_series& into);

  cell& replica_;
  std::map<metric_series*, share> shares_;
};

}  // namespace coppice::detail
