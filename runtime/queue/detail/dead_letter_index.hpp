// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

namespace coppice::detail {

/// The numbers of a partition's dead letters, and when they expire. Times of dead-lettering are in
/// seconds since 1970. Pure.
class dead_letter_index {
 public:
  static constexpr std::size_t deletions_per_commit = 10'000;

  /// Searches for expired letters at least once in `longest_interval`.
  explicit dead_letter_index(tick longest_interval) noexcept
      : interval_(std::min(longest_interval, expiry_interval_ms)),
        retry_(std::min(longest_interval, expiry_retry_ms)) {}

  /// `stored`: the times of dead-lettering, by number.
  void load(std::map<std::uint64_t, std::uint32_t> stored) noexcept { died_ = std::move(stored); }
  void add(std::uint64_t number, std::uint32_t died) { died_.emplace(number, died); }
  /// Removes a letter that it contains, and returns its time of dead-lettering.
  std::uint32_t remove(std::uint64_t number) { return died_.extract(number).mapped(); }

  bool contains(std::uint64_t number) const { return died_.contains(number); }
  const std::map<std::uint64_t, std::uint32_t>& all() const noexcept { return died_; }
  bool empty() const noexcept { return died_.empty(); }
  std::size_t size() const noexcept { return died_.size(); }
  /// The lowest number. The index must not be empty.
  std::uint64_t first() const noexcept { return died_.begin()->first; }

  /// When to look for expired letters.
  tick next_expiry() const noexcept { return next_expiry_; }
  void postpone_expiry(tick now) noexcept { next_expiry_ = now + retry_; }
  void continue_expiry(tick at) noexcept { next_expiry_ = at; }
  /// Returns up to `most` of the letters from before `oldest_kept`, which is in milliseconds since
  /// 1970, and schedules the next search. The caller removes them.
  std::vector<std::uint64_t> select_expired(std::int64_t oldest_kept, tick now, std::size_t most) {
    std::vector<std::uint64_t> expired;
    for (auto at = died_.begin(); at != died_.end() && expired.size() < most; ++at)
      if (std::int64_t{at->second} * 1'000 < oldest_kept) expired.push_back(at->first);
    next_expiry_ = now + interval_;
    return expired;
  }

 private:
  static constexpr tick expiry_interval_ms = 600'000, expiry_retry_ms = 10'000;

  tick interval_, retry_;
  std::map<std::uint64_t, std::uint32_t> died_;
  tick next_expiry_ = 0;
};

}  // namespace coppice::detail
