// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/pacing_private.hpp>

#include <algorithm>
#include <cmath>

namespace coppice::store::pacing {

namespace {

using seconds = std::chrono::duration<double>;

/// From 0 for a job that is on time, to 1.
double urgency_of(const page& last) noexcept {
  return std::clamp(seconds{last.overdue} / far_behind, 0.0, 1.0);
}

double share_for(demand requests, double urgency) noexcept {
  constexpr double when_busy = 0.25, when_unknown = 0.5, when_far_behind = 0.75;
  if (requests == demand::idle) return 1;
  return std::lerp(requests == demand::busy ? when_busy : when_unknown, when_far_behind, urgency);
}

/// How much longer than the store's latency a page may take.
seconds time_for_rows(const page& last, seconds latency) noexcept {
  constexpr seconds least{0.001}, least_when_idle{0.01};
  constexpr double latencies_when_far_behind = 3;
  return std::max(latency * std::lerp(1.0, latencies_when_far_behind, urgency_of(last)),
                  last.requests == demand::idle ? least_when_idle : least);
}

}  // namespace

page_size::page_size(std::uint32_t smallest, std::uint32_t largest) noexcept
    : smallest_(std::min(smallest, largest)), largest_(largest), rows_(smallest_) {}

/// On a saturated store, much of a short page is spent waiting, so a job gets less than its share.
/// A job that is catching up needs no longer pages, however far behind it is.
void page_size::follow_trend(const page& last) noexcept {
  constexpr seconds interval{0.5}, usual_delay{1.5};
  constexpr double max_stretch = 6;
  if (last.ended - compared_.ended < interval) return;
  const bool is_losing = compared_.overdue > usual_delay && last.overdue > compared_.overdue;
  stretch_ = std::clamp(stretch_ * (is_losing ? 2 : 0.8), 1.0, max_stretch);
  compared_ = last;
}

void page_size::on_page(const page& last) noexcept {
  constexpr unsigned pages_between_probes = 15;
  const duration took = last.ended - last.began;
  const std::uint32_t asked = rows();
  if (last.rows == 0) return;  // it may have written nothing, and says little about the latency
  if (asked == smallest_) {
    // Jobs that took each other's pages for latency would make each other's pages ever longer.
    if (!last.overlaps || probes_[1] == duration::zero() || took < probes_[0] / 2)
      probes_ = {took, probes_[0], probes_[1]};
    until_probe_ = pages_between_probes;
  } else {
    --until_probe_;
  }
  if (asked != rows_) return;

  follow_trend(last);
  const auto [low, high] = std::minmax(probes_[0], probes_[1]);
  const seconds latency = std::clamp(probes_[2], low, high);
  const seconds allowed = stretch_ * time_for_rows(last, latency), used = took - latency;
  // Small steps, because a checkpoint or a burst of requests makes single pages slow.
  if (used > allowed) rows_ -= rows_ / (used > 4 * allowed ? 4 : 8);
  else if (last.rows >= rows_) rows_ += 1 + rows_ / (used < allowed / 4 ? 2 : 8);
  rows_ = std::clamp(rows_, smallest_, largest_);
}

duration time_share::on_page(const page& last) noexcept {
  // A job that is behind must not wait out the long pauses of one that is on time.
  if (const double own = urgency_of(last); own >= urgency_ || last.began > urgent_until_) {
    urgency_ = own;
    urgent_until_ = last.ended + longest_pause;
  }
  // Pages that overlap share their batches, so that time counts once.
  const time_point from = std::max(last.began, counted_until_);
  counted_until_ = std::max(last.ended, from);
  const auto cycle = (counted_until_ - from) / share_for(last.requests, urgency_);
  resume_at_ = std::min(std::max(resume_at_, from) + std::chrono::round<duration>(cycle),
                        last.ended + longest_pause);
  return std::max(resume_at_ - last.ended, duration::zero());
}

}  // namespace coppice::store::pacing
