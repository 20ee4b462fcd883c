// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>

#include <coppice/actors/detail/rate_limit.hpp>
#include <coppice/actors/detail/trace_span.hpp>

namespace coppice::detail {

struct core;

/// Decides which traces of an actor system are sampled, and passes their spans to a sink. Spans
/// share it, because a reply slot may outlive its system. Thread-safe.
///
/// The functions that return a span give one that has not begun. In a `trace_scope`, it is the
/// origin of the envelopes that are made; `kind` is the kind of their spans.
class tracer : public std::enable_shared_from_this<tracer> {
 public:
  /// How many traces per second callers can have sampled, beyond the configured fraction.
  static constexpr std::uint32_t forced_per_second = 100;

  explicit tracer(core& home) noexcept : home_(home) {}

  /// Before the first actor starts. `sample`: from 0 to 1.
  void configure(double sample, std::uint64_t seed, std::shared_ptr<span_sink> sink) noexcept;
  /// Spans that end later are discarded.
  void close() noexcept;

  /// For a message from outside the cluster, whose `caller` is not trusted. Null: the message has
  /// no context and is not sampled.
  owned_span enter(const std::optional<trace_context>& caller, span_kind kind);
  /// For a message from the cluster, whose sender has decided. Without a trace, it is sampled
  /// like a new one.
  owned_span resume(const std::optional<trace_context>& sender, span_kind kind);
  /// For `coppice_turn_seconds` only.
  owned_span stopwatch();

  std::chrono::steady_clock::time_point now() const noexcept;
  /// Random, and never 0.
  std::uint64_t new_id() noexcept;
  void finish(trace_span& x) noexcept;

 private:
  bool draw_sample() noexcept;
  bool admit_forced() noexcept;

  core& home_;
  double sample_ = 0;
  std::atomic<std::uint64_t> random_{0};
  std::mutex mutex_;  ///< protects the members below
  std::shared_ptr<span_sink> sink_;
  rate_limit forced_{forced_per_second};
  bool closed_ = false;
};

}  // namespace coppice::detail
