// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace coppice::detail {

/// Decides when a degraded mode turns on and off. Pure.
class mode_rules {
 public:
  enum class health : std::uint8_t {
    healthy,
    /// It was unhealthy, and nothing has tested it since. A mode that keeps requests away from an
    /// open breaker would never end otherwise, so this counts as healthy for recovery.
    untested,
    unhealthy
  };

  mode_rules(tick after, tick recover_after, bool on) noexcept
      : after_(after), recover_after_(recover_after), on_(on) {}

  /// `all`: the health of each dependency, always in the same order. True: the mode has changed.
  bool observe(tick now, std::span<const health> all);
  bool is_on() const noexcept { return on_; }
  /// The index of the dependency that has turned the mode on.
  std::size_t cause() const noexcept { return cause_; }

 private:
  const tick after_, recover_after_;
  bool on_;
  std::size_t cause_ = 0;
  std::vector<std::optional<tick>> unhealthy_since_;  ///< while the mode is off
  std::optional<tick> healthy_since_;  ///< while it is on
};

}  // namespace coppice::detail
