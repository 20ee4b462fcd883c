// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/metric_registry.hpp>

#include <chrono>
#include <cstddef>
#include <deque>
#include <string_view>

namespace coppice::store {

/// The arrival times of waiting requests, oldest first. Requests that arrive close together share
/// one entry, so a batch is timed with a few operations. Pure.
class arrival_times {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  struct group {
    time_point at;
    std::size_t count;
  };

  void add(time_point at, std::size_t count = 1);
  /// Removes up to `most` of the oldest requests, all from one group. Requires `size() > 0`.
  group take(std::size_t most);
  /// Removes the oldest requests until at most `count` remain.
  void keep_newest(std::size_t count);
  std::size_t size() const noexcept { return size_; }

 private:
  /// Half of the smallest histogram bucket.
  static constexpr std::chrono::microseconds resolution{50};

  std::deque<group> groups_;
  std::size_t size_ = 0;
};

/// Records one operation of `coppice_store_seconds`: the time from a request's arrival to its
/// reply, including retries. Requests must be answered in the order of their arrival.
class request_timer {
 public:
  request_timer(detail::metric_registry& metrics, std::string_view operation);

  void arrived(arrival_times::time_point at) { waiting_.add(at); }
  /// The oldest `count` requests have their result or their error.
  void answered(std::size_t count, arrival_times::time_point now);
  /// Removes the oldest request unanswered, and returns the time to pass to `arrived` later.
  arrival_times::time_point withdraw() { return waiting_.take(1).at; }

 private:
  detail::metric_series& seconds_;
  arrival_times waiting_;
};

}  // namespace coppice::store
