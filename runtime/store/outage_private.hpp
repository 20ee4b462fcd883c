// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/availability_private.hpp>

#include <chrono>
#include <optional>
#include <string>

namespace coppice::store {

/// Turns the outcomes of single requests into the state that an operator sees. Pure.
///
/// A failure counts after a second, so that a reconnect or a leader election is no outage. A full
/// store still answers reads, so it counts as full until no write has been refused for a while;
/// refused writes are retried much more often than that.
class outage {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  struct view {
    availability state = availability::available;
    std::string reason{};
    bool connecting = false;  ///< `available` only because there is no outcome yet
  };

  /// A request was sent. Without a `report` the server counts as unreachable after three seconds.
  void await(time_point now) {
    if (!awaited_since_) awaited_since_ = now;
  }
  void report(availability outcome, const std::string& reason, time_point now) {
    if (outcome != last_) since_ = awaited_since_.value_or(now);
    if (last_ == availability::full) full_until_ = now + full_hold;
    last_ = outcome;
    has_answered_ = has_answered_ || outcome != availability::unreachable;
    awaited_since_.reset();
    if (outcome == availability::unreachable) failure_ = reason;
    if (outcome == availability::full) refusal_ = reason;
  }

  view at(time_point now) const {
    if (last_ == availability::unreachable && now - since_ >= grace) return {last_, failure_};
    if (awaited_since_ && now - *awaited_since_ >= silence)
      return {availability::unreachable, "it does not answer"};
    if (last_ == availability::full || now < full_until_) return {availability::full, refusal_};
    return {.connecting = !has_answered_};
  }

 private:
  static constexpr std::chrono::seconds grace{1}, silence{3}, full_hold{2};

  availability last_ = availability::available;
  bool has_answered_ = false;
  std::string failure_, refusal_;
  time_point since_{}, full_until_{};
  std::optional<time_point> awaited_since_;
};

}  // namespace coppice::store
