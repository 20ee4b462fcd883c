// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/pool_sizer_private.hpp>

#include <algorithm>
#include <cmath>

namespace coppice::detail {

namespace {

constexpr tick shrink_check_interval = 1'000, demand_half_life = 1'000;

std::uint32_t grown_by_half(std::uint32_t size) noexcept { return size + (size + 1) / 2; }

}  // namespace

pool_sizer::pool_sizer(std::uint32_t min, std::uint32_t max, std::uint32_t in_hand)
    : min_(min), max_(max), in_hand_(std::max(in_hand, 1u)), size_(min), last_used_(max) {}

void pool_sizer::on_wait(tick now) noexcept {
  if (!waiting_since_) {
    // A peer sends only as many requests as the pool can grow for, so just below the maximum the
    // queue is empty for a round trip after each reply. Such a gap only shortens the wait.
    waiting_since_ =
        now - std::max<tick>(std::min(waited_, growth_interval) - 2 * (now - drained_at_), 0);
    decayed_at_ = now;
    arrived_ = served_ = 0;
  } else if (now - decayed_at_ >= demand_half_life) {
    decayed_at_ = now;
    arrived_ /= 2;
    served_ /= 2;
  }
  ++arrived_;
}

std::optional<tick> pool_sizer::next_resize() const noexcept {
  if (waiting_since_ && size_ < max_)
    return std::max(*waiting_since_, resized_at_) + growth_interval;
  if (size_ > min_) return resized_at_ + shrink_check_interval;
  return std::nullopt;
}

std::uint32_t pool_sizer::resize(tick now, bool may_grow) noexcept {
  const bool has_waited =
      waiting_since_ && now - std::max(*waiting_since_, resized_at_) >= growth_interval;
  resized_at_ = now;
  if (has_waited && may_grow) {
    const std::uint32_t next = std::min(grown_by_half(size_), max_);
    for (; size_ < next; ++size_) last_used_[size_] = now;
  } else if (!waiting_since_) {
    const std::uint32_t used = peak(now);
    size_ = used < min_ ? min_ : std::min(size_, grown_by_half(used));
  }
  return size_;
}

std::uint32_t pool_sizer::peak(tick now) const noexcept {
  std::uint32_t used = size_;
  while (used > 0 && now - last_used_[used - 1].value_or(now - idle_time) >= idle_time) --used;
  return used;
}

std::uint32_t pool_sizer::wanted(tick now, std::uint32_t remote) const noexcept {
  if (!waiting_since_ || now - *waiting_since_ < growth_interval) return peak(now);
  // The first overestimates if few requests have been served yet, the second if they are short.
  const double by_rate = (size_ + remote) * (arrived_ / std::max(served_, 1.0) - 1);
  const double by_count = arrived_ / in_hand_;
  constexpr double most_missing = 1e6;
  return size_ + static_cast<std::uint32_t>(
                     std::clamp(std::ceil(std::min(by_rate, by_count)), 1.0, most_missing));
}

}  // namespace coppice::detail
