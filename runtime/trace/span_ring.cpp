// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/trace/span_ring_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

void span_ring::add(span_record x, tick now) {
  keep_if_slow(x, now);
  if (recent_.size() == max_recent_spans) recent_.pop_front();
  recent_.push_back(std::move(x));
}

void span_ring::keep_if_slow(const span_record& x, tick now) {
  std::erase_if(slow_, [now](const slow_trace& t) { return now - t.since >= slow_trace_ms; });
  auto kept = std::find_if(slow_.begin(), slow_.end(),
                           [&x](const slow_trace& t) { return t.longest.trace == x.trace; });
  if (kept == slow_.end()) {
    if (slow_.size() == max_slow_traces) {
      const auto fastest = std::min_element(
          slow_.begin(), slow_.end(),
          [](const auto& a, const auto& b) { return a.longest.duration < b.longest.duration; });
      if (x.duration <= fastest->longest.duration) return;
      slow_.erase(fastest);
    }
    kept = slow_.insert(slow_.end(), {x, now, recent_spans_of(x.trace)});
  }
  const bool is_longest = x.duration >= kept->longest.duration;
  if (is_longest) kept->longest = x;
  // The root usually ends last, and must not be the span that is left out.
  if (is_longest && kept->spans.size() == max_spans_per_trace) kept->spans.pop_back();
  if (kept->spans.size() < max_spans_per_trace) kept->spans.push_back(x);
}

std::vector<span_record> span_ring::slowest(tick now) const {
  std::vector<span_record> all;
  for (const slow_trace& t : slow_) {
    if (now - t.since >= slow_trace_ms) continue;
    // Of spans that start together, the outer one ends last.
    all.push_back(
        *std::min_element(t.spans.rbegin(), t.spans.rend(),
                          [](const auto& a, const auto& b) { return a.start < b.start; }));
    all.back().duration = t.longest.duration;
  }
  std::sort(all.begin(), all.end(),
            [](const span_record& a, const span_record& b) { return a.duration > b.duration; });
  return all;
}

std::vector<span_record> span_ring::spans_of(const trace_id& trace) const {
  for (const slow_trace& t : slow_)
    if (t.longest.trace == trace) return t.spans;
  return recent_spans_of(trace);
}

std::vector<span_record> span_ring::recent_spans_of(const trace_id& trace) const {
  std::vector<span_record> all;
  for (const span_record& x : recent_)
    if (x.trace == trace && all.size() < max_spans_per_trace) all.push_back(x);
  return all;
}

}  // namespace coppice::detail
