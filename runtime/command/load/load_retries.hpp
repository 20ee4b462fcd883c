// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/load/load_statistics.hpp>

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <unordered_map>

namespace coppice::command::load {

/// The requests of `coppice load --retry` that wait to be sent again. Pure; times are offsets from
/// the start of the run.
class retries {
 public:
  struct entry {
    std::uint64_t number;
    unsigned attempt;  ///< 1 for the first retry
    outcome last;
    std::chrono::nanoseconds at;
  };

  /// Returns false if the outcome is final, or a retry could not start before `deadline`.
  bool add(std::uint64_t number, outcome how, std::chrono::nanoseconds now,
           std::chrono::nanoseconds deadline) {
    constexpr std::chrono::milliseconds backoff{100};
    const bool is_transient = how == outcome::connect_failed || how == outcome::transfer_failed ||
                              how == status_outcome(500) || how == status_outcome(502) ||
                              how == status_outcome(503) || how == status_outcome(504);
    if (!is_transient || now + backoff >= deadline) {
      attempts_.erase(number);
      return false;
    }
    waiting_.push_back({number, ++attempts_[number], how, now + backoff});
    return true;
  }

  /// Takes the oldest one if it is due.
  std::optional<entry> take(std::chrono::nanoseconds now) {
    if (waiting_.empty() || waiting_.front().at > now) return std::nullopt;
    const entry next = waiting_.front();
    waiting_.pop_front();
    return next;
  }
  std::optional<std::chrono::nanoseconds> next_time() const {
    return waiting_.empty() ? std::nullopt : std::optional{waiting_.front().at};
  }

 private:
  std::deque<entry> waiting_;
  std::unordered_map<std::uint64_t, unsigned> attempts_;
};

}  // namespace coppice::command::load
