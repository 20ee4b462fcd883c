// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/metrics.hpp>
#include <coppice/runtime/trace/span_exporter_private.hpp>
#include <coppice/runtime/trace/span_ring_private.hpp>

#include <chrono>
#include <memory>
#include <mutex>
#include <vector>

namespace coppice::detail {

/// Where a node's spans go: into its ring, and to its exporter if it has one. Thread-safe.
class node_traces final : public span_sink {
 public:
  /// `exporter` may be null.
  explicit node_traces(std::unique_ptr<span_exporter> exporter) noexcept
      : exporter_(std::move(exporter)) {}

  void add(span_record finished) noexcept override;
  /// See `span_ring`.
  std::vector<span_record> slowest() const;
  std::vector<span_record> spans_of(const trace_id& trace) const;

  void add_metrics(std::vector<http::metric>& to) const;
  /// See `span_exporter::stop`.
  void stop(std::chrono::milliseconds deadline);

 private:
  const std::unique_ptr<span_exporter> exporter_;
  mutable std::mutex mutex_;
  span_ring ring_;
};

}  // namespace coppice::detail
