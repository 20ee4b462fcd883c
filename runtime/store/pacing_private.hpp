// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

/// The rule that paces the jobs which scan or delete stored data. A job works in pages. Their size
/// bounds how long a request waits behind one, and the pauses between them bound the jobs' share of
/// the store's time. See docs/internals/background.md. Pure.
namespace coppice::store::pacing {

using time_point = std::chrono::steady_clock::time_point;
using duration = std::chrono::steady_clock::duration;

/// Whether requests use the store.
enum class demand : std::uint8_t {
  busy,
  unknown,  ///< this process has none, but another one may
  idle
};

/// A page that has ended, successfully or not.
struct page {
  time_point began, ended;
  std::size_t rows = 0;
  demand requests = demand::busy;
  duration overdue{};  ///< of its job's oldest work
  bool overlaps = false;  ///< see `time_share::has_page_after`
};

/// A job that is overdue by this much gets the largest share.
inline constexpr std::chrono::seconds far_behind{4};
/// A page that has waited out an outage must not cause an equally long pause.
inline constexpr std::chrono::milliseconds longest_pause{500};

/// The size of one job's pages.
///
/// Part of a page's duration does not depend on its rows: the round trip, the flush, and the wait
/// behind requests. An occasional page of the smallest size measures that latency, and the other
/// pages may take a multiple of it. So pages also grow on a store that is slow or far away.
class page_size {
 public:
  page_size(std::uint32_t smallest, std::uint32_t largest) noexcept;

  std::uint32_t rows() const noexcept { return until_probe_ == 0 ? smallest_ : rows_; }
  void on_page(const page& last) noexcept;

 private:
  void follow_trend(const page& last) noexcept;

  std::uint32_t smallest_, largest_, rows_;
  unsigned until_probe_ = 0;  ///< pages
  std::array<duration, 3> probes_{};  ///< the latest durations, of which the median counts
  double stretch_ = 1;  ///< of the time for a page, while the job keeps falling behind
  page compared_{};  ///< the last one that `follow_trend` has used
};

/// The time that all jobs of a process together take from one store.
class time_share {
 public:
  /// Returns how long the page's job must pause.
  duration on_page(const page& last) noexcept;
  /// Whether a page has ended since then, for which one that began then may have waited.
  bool has_page_after(time_point then) const noexcept { return counted_until_ > then; }

 private:
  time_point counted_until_{}, resume_at_{};
  double urgency_ = 0;  ///< the highest of the recent pages
  time_point urgent_until_{};
};

}  // namespace coppice::store::pacing
