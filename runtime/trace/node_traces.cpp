// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/trace/node_traces_private.hpp>

#include <utility>

namespace coppice::detail {

void node_traces::add(span_record finished) noexcept {
  if (exporter_) exporter_->add(finished);
  const std::lock_guard lock{mutex_};
  ring_.add(std::move(finished), steady_ms());
}

std::vector<span_record> node_traces::slowest() const {
  const std::lock_guard lock{mutex_};
  return ring_.slowest(steady_ms());
}

std::vector<span_record> node_traces::spans_of(const trace_id& trace) const {
  const std::lock_guard lock{mutex_};
  return ring_.spans_of(trace);
}

void node_traces::add_metrics(std::vector<http::metric>& to) const {
  static constexpr http::counter_row<export_counts> rows[] = {
      {"coppice_spans_exported_total", "Spans that the collector has accepted.",
       &export_counts::exported},
      {"coppice_spans_dropped_total",
       "Spans that the collector has rejected, or that were dropped while it was unavailable.",
       &export_counts::dropped}};
  if (exporter_) http::append(rows, exporter_->counts(), to);
}

void node_traces::stop(std::chrono::milliseconds deadline) {
  if (exporter_) exporter_->stop(deadline);
}

}  // namespace coppice::detail
