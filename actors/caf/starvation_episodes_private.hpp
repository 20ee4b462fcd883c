// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <cstdint>

namespace coppice::detail {

/// The periods in which a process lacks CPU time. An episode begins with a starved handler, and
/// ends after a minute without one. Pure.
class starvation_episodes {
 public:
  void on_starved_handler(tick now) noexcept {
    if (!is_under_way(now)) ++count_;
    ends_at_ = now + calm_ms;
  }
  bool is_under_way(tick now) const noexcept { return count_ > 0 && now < ends_at_; }
  /// How many have begun.
  std::uint64_t count() const noexcept { return count_; }

 private:
  static constexpr tick calm_ms = 60'000;

  tick ends_at_ = 0;
  std::uint64_t count_ = 0;
};

}  // namespace coppice::detail
