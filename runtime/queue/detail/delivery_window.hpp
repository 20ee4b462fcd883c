// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace coppice::detail {

/// How many deliveries one receiver may have in flight while `used` of `max` are, at least 1.
///
/// Dynamic thresholds, as for the buffers of a switch (Choudhury and Hahne, 1998): the share is
/// half of what is free, so one receiver gets a quarter and each further one less. The last quarter
/// is for receivers that have nothing in flight.
constexpr std::uint32_t share_of_receiver(std::uint32_t max, std::size_t used) noexcept {
  const std::uint32_t shared = max - max / 4;
  return used < shared ? static_cast<std::uint32_t>(shared - used + 1) / 2 : 1;
}

/// How many deliveries a node keeps in flight: the queue's `max_in_flight`, or fewer while the
/// consumer sheds them. Pure.
class delivery_window {
 public:
  explicit delivery_window(std::uint32_t max) noexcept : max_(max), size_(max) {}

  std::uint32_t size() const noexcept { return size_; }
  /// The consumer has refused a delivery while `others` were in flight.
  void on_shed(tick now, std::uint32_t others) noexcept {
    changed_at_ = now;
    size_ = std::clamp(others, 1u, size_);
    answered_ = 0;
  }
  void on_answered() noexcept {
    if (size_ == max_ || ++answered_ < answers_per_step) return;
    ++size_;
    answered_ = 0;
  }
  /// Time alone widens it too, because a slow job would otherwise hold up all others.
  void advance(tick now) noexcept {
    for (; size_ < max_ && now - changed_at_ >= doubling_time; changed_at_ += doubling_time)
      size_ = std::min(2 * size_, max_);
  }

 private:
  static constexpr tick doubling_time = 1'000;  ///< without a refusal
  /// While the consumer stays overloaded, each step costs one shed delivery.
  static constexpr std::uint32_t answers_per_step = 8;

  const std::uint32_t max_;
  std::uint32_t size_, answered_ = 0;
  tick changed_at_ = 0;
};

}  // namespace coppice::detail
