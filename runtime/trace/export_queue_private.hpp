// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/span_record.hpp>
#include <coppice/actors/detail/wheel.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

namespace coppice::detail {

struct export_counts {
  std::uint64_t exported = 0, dropped = 0;
};

/// The spans that wait for a collector: when a batch is due, and what a reply means for it. Every
/// span is counted as exported or dropped in the end. Pure.
class export_queue {
 public:
  static constexpr std::size_t max_spans = 8'192, batch_spans = 512;
  static constexpr tick batch_delay_ms = 1'000, first_backoff_ms = 1'000, max_backoff_ms = 30'000;
  static constexpr std::int64_t max_retry_after_seconds = 600;

  /// True: the next batch is now due earlier than before.
  bool add(const span_record& x, tick now);
  /// Nothing: no span waits.
  std::optional<tick> next_due() const noexcept;
  /// The batch is in flight until it is given to `on_reply`.
  std::vector<span_record> take_batch();
  /// `status`: 0 if there was no reply. `rejected`: spans that a successful reply has refused.
  /// `random` shortens a backoff by up to half, so that nodes do not retry together.
  void on_reply(std::vector<span_record> batch, unsigned status, std::uint64_t rejected, tick now,
                std::int64_t retry_after_seconds = 0, std::uint32_t random = 0);
  void drop_all() noexcept;

  const export_counts& counts() const noexcept { return counts_; }

 private:
  std::deque<span_record> waiting_;
  std::size_t in_flight_ = 0;
  tick first_added_ = 0, retry_at_ = 0, backoff_ = 0;
  export_counts counts_;
};

}  // namespace coppice::detail
