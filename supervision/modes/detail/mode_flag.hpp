// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/ref.hpp>
#include <coppice/actors/result.hpp>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace coppice {

/// When a degraded mode is on; see `children::mode`.
struct mode_spec {
  /// Names the mode in the cluster, and as a child. Letters, digits, `-`, `_` and `.`.
  std::string id{};

  /// The mode is on while one of these, or an actor below it, is unhealthy: its breaker is open, it
  /// waits for a restart or is parked, it is overloaded, or it is a queue whose oldest due message
  /// has waited for a minute. A guard's target counts for the guard. Empty: only operators turn the
  /// mode on.
  std::vector<ref<>> when{};

  /// How long one of them must be unhealthy. A shorter outage is left to retries. 0 to 24 h.
  std::chrono::milliseconds after{2'000};

  /// How long all must be healthy again. Long, because the mode itself relieves them. 0 to 24 h.
  std::chrono::milliseconds recover_after{30'000};
};

/// Success, or `errc::invalid` and a sentence that says what to change.
result<void> validate(const mode_spec& spec);

namespace detail {

/// The part of a mode's state that handlers read.
struct mode_value {
  std::atomic<bool> on{false};
};

/// Public as `coppice::mode`.
class mode_flag {
 public:
  mode_flag() noexcept = default;
  explicit mode_flag(std::shared_ptr<const mode_value> state) noexcept : value_(std::move(state)) {}

  explicit operator bool() const noexcept {
    return value_ && value_->on.load(std::memory_order_relaxed);
  }

 private:
  std::shared_ptr<const mode_value> value_;
};

}  // namespace detail
}  // namespace coppice
