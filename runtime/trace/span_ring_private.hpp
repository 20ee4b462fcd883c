// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/span_record.hpp>
#include <coppice/actors/detail/wheel.hpp>

#include <cstddef>
#include <deque>
#include <vector>

namespace coppice::detail {

/// A node's recent spans, for the dashboard. The traces with the longest spans are kept apart, so
/// that a flood of fast ones does not push them out. Pure.
class span_ring {
 public:
  static constexpr std::size_t max_recent_spans = 4'096;
  static constexpr std::size_t max_slow_traces = 20, max_spans_per_trace = 256;
  static constexpr tick slow_trace_ms = 300'000;  ///< how long a trace counts as recent

  void add(span_record x, tick now);
  /// The first span of each slow trace, with the duration of its longest. The slowest comes first.
  std::vector<span_record> slowest(tick now) const;
  /// In the order in which they ended; at most `max_spans_per_trace`.
  std::vector<span_record> spans_of(const trace_id& trace) const;

 private:
  struct slow_trace {
    span_record longest;
    tick since;
    std::vector<span_record> spans;
  };

  void keep_if_slow(const span_record& x, tick now);
  std::vector<span_record> recent_spans_of(const trace_id& trace) const;

  std::deque<span_record> recent_;
  std::vector<slow_trace> slow_;
};

}  // namespace coppice::detail
