// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <map>
#include <optional>

namespace coppice::detail {

/// The messages that hold a permit and must be read from the store before they are delivered. One
/// read is in flight at a time. Pure.
class pending_reads {
 public:
  /// `is_probe`: the delivery tests whether the consumer has recovered.
  void add(std::uint64_t number, bool is_probe) { waiting_.emplace(number, is_probe); }
  bool contains(std::uint64_t number) const { return waiting_.contains(number); }
  /// The lowest number above `number`.
  std::optional<std::uint64_t> after(std::uint64_t number) const {
    const auto next = waiting_.upper_bound(number);
    return next == waiting_.end() ? std::nullopt : std::optional{next->first};
  }
  /// Removes a message that it contains, and returns whether its delivery is a probe.
  bool remove(std::uint64_t number) { return waiting_.extract(number).mapped(); }

  /// The message to read next. They take turns, because a stream of retries has lower numbers than
  /// all other messages.
  std::optional<std::uint64_t> choose_next() {
    if (waiting_.empty()) return std::nullopt;
    last_chosen_ = after(last_chosen_).value_or(waiting_.begin()->first);
    return last_chosen_;
  }

  bool is_reading() const noexcept { return is_reading_; }
  /// `retried`: the message whose retry record is read; 0: a block is read.
  void begin_read(std::uint64_t retried) noexcept {
    is_reading_ = true;
    retried_ = retried;
  }
  /// Returns the argument of `begin_read`.
  std::uint64_t end_read() noexcept {
    is_reading_ = false;
    return retried_;
  }

 private:
  std::map<std::uint64_t, bool> waiting_;
  std::uint64_t last_chosen_ = 0, retried_ = 0;
  bool is_reading_ = false;
};

}  // namespace coppice::detail
