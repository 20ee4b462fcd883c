// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <algorithm>
#include <optional>

namespace coppice::detail {

/// Decides when a node gives up on starting a singleton. Pure. One that starts nowhere visits the
/// nodes in turn, each time for twice as long.
class start_failures {
 public:
  void report(bool failed, tick now) {
    if (failed && !due_) due_ = now + patience_;
    if (!failed) *this = {};
  }
  /// When to give up; empty: no start has failed.
  std::optional<tick> due() const noexcept { return due_; }
  void give_up() {
    due_.reset();
    patience_ = std::min(2 * patience_, longest_patience_ms);
  }

 private:
  static constexpr tick first_patience_ms = 2'000, longest_patience_ms = 64'000;

  std::optional<tick> due_;
  tick patience_ = first_patience_ms;
};

}  // namespace coppice::detail
