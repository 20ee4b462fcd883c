// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <array>
#include <atomic>
#include <cstdint>
#include <string_view>

namespace coppice::detail {

/// Lets a node that stops finish the queued messages that its handlers have started, before other
/// nodes take over and would run them again. A queue with a long job stays closed until that ends;
/// the other queues go on meanwhile. Time is passed in. Thread-safe, except for `drain`.
class attempt_gate {
 public:
  /// The first 64 queues have a slot each. Further ones share slots, and wait for each other.
  using slot = std::uint8_t;
  /// `name`: of a queue, or of one of its partitions.
  slot slot_of(std::string_view name) noexcept;

  /// Counts attempts that are running, or waiting on another node.
  void count(slot queue, int change) noexcept { active_[queue] += change; }
  /// No attempt of that queue may start on this node.
  bool is_closed(slot queue) const noexcept { return (closed_ >> queue & 1) != 0; }
  /// The grace period of the running attempts is over.
  bool has_expired() const noexcept { return expired_; }

  /// To be called every few milliseconds until it returns true: all queues are closed and idle.
  bool drain(tick now) noexcept;
  /// The node stops now, whether `drain` has succeeded or not.
  void finish() noexcept;

 private:
  static constexpr std::uint64_t all = ~std::uint64_t{0};
  std::uint64_t busy() const noexcept;

  static constexpr std::size_t slot_count = 64;
  std::array<std::atomic<std::size_t>, slot_count> names_{};  ///< their hashes; 0: the slot is free
  std::array<std::atomic<int>, slot_count> active_{};
  std::atomic<std::uint64_t> closed_{0};  ///< one bit for each slot
  std::atomic<bool> expired_{false};
  std::uint64_t slow_ = 0;  ///< slots that stay closed
  tick closed_at_ = 0;
};

}  // namespace coppice::detail
