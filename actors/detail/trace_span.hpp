// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <coppice/actors/detail/span_record.hpp>
#include <coppice/actors/detail/trace_scope.hpp>
#include <coppice/actors/result.hpp>

namespace coppice::detail {

class cell;
class metric_series;
class tailed_turn;
class tracer;

/// The measurement of one message: a span of a trace, a sample for `coppice_turn_seconds`, a line
/// of `coppice tail`, or several of these. Only the owner of the message may change it.
struct trace_span {
  using time_point = std::chrono::steady_clock::time_point;

  trace_span(std::shared_ptr<tracer> by, const trace_context& from) noexcept;
  ~trace_span();

  /// A trace ends for further messages, so that a turn that loops does not record forever.
  static constexpr std::uint32_t max_children = 1'000;

  /// False: it is only a sample for the metric, or has had `max_children`.
  bool is_in_trace() const noexcept {
    return origin.trace != trace_id{} && children.load(std::memory_order_relaxed) < max_children;
  }
  /// Whether it has to be the `current_span` during its turn.
  bool has_context() const noexcept { return is_in_trace() || origin.deferral || tailed; }
  /// The context for the messages that are sent in this span. A span that has not begun passes on
  /// its own origin with its tag, so groups and unsampled traces add no level.
  trace_context context() const noexcept;
  /// The first failure counts. `outcome` must be a literal.
  void fail(std::string_view outcome, const cause_ptr& why, const cell* at = nullptr);
  /// Reports the turn to the actor's tails, if it has any. The message may live on.
  void end_tailed_turn(std::string_view failure = {}) noexcept;
  /// The message leaves only now, after its sender's commit.
  void mark_sent() noexcept;
  /// What follows is commit time.
  void mark_handled() noexcept;
  void annotate(std::string_view key, std::string_view value);
  void annotate(std::string_view key, std::int64_t value);

  std::atomic<std::uint32_t> references{1};
  mutable std::atomic<std::uint32_t> children{0};
  const std::shared_ptr<tracer> owner;
  const trace_context origin;
  span_record record;  ///< its times are set at the end
  time_point sent{};
  std::optional<time_point> begun{}, handled{};
  std::uint64_t actor_number = 0;  ///< with `incarnation`: where it has begun
  std::uint32_t incarnation = 0;
  std::uint64_t id = 0;  ///< 0 until a sampled span begins
  metric_series* turn_times = nullptr;
  std::unique_ptr<tailed_turn> tailed;
  span_kind entry_kind = span_kind::internal;  ///< how the message has reached this node
};

/// `at` begins to handle the message. If another incarnation had begun it before, that span ends as
/// "retried", and `x` gets a new one.
void begin_span(owned_span& x, const cell& at);

/// The context for a message that leaves the process now; nothing: there is no trace.
std::optional<trace_context> current_context() noexcept;
/// The same in its two encodings; empty: there is none. A stored one counts as a child, and also
/// holds the outgoing tag.
std::string current_packed_context();
std::string current_traceparent();
/// In hexadecimal digits; empty: there is no trace.
std::string current_trace_id();

}  // namespace coppice::detail
