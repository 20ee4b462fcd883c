// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

namespace coppice::detail {

/// Bounds a queue whose partitions run on several nodes. Each partition publishes its size in the
/// store, and grows by one step at most before it reads the sizes of the others again. So the queue
/// exceeds its limit by less than 32 steps, and a queue without a backlog pays nothing. Pure.
class queue_quota {
 public:
  explicit queue_quota(std::uint64_t most) noexcept
      : most_(most), step_(std::max<std::uint64_t>(most / 256, 1)) {}

  /// Whether a partition with `size` messages may take another message.
  bool admits(std::uint64_t size) const noexcept { return size < allowance_; }
  /// A message has left the partition.
  void shrink(std::uint64_t size) noexcept {
    allowance_ = std::min(allowance_, published(size) + step_);
  }
  /// Whether the queue was full when the sizes were read last.
  bool is_full() const noexcept { return full_until_ != 0; }

  /// Whether the partition has read the sizes while it was loading.
  bool is_loaded() const noexcept { return is_loaded_; }
  void on_loaded() noexcept { is_loaded_ = true; }
  /// When a full queue reads the sizes again; 0: it does not wait for that.
  tick next_read(tick now) const noexcept {
    return !is_reading_ && full_until_ > now ? full_until_ : 0;
  }
  /// True: the caller must read the sizes, and then call `end_read` and `refresh`.
  bool begin_read(std::uint64_t size, tick now) noexcept {
    if (is_reading_ || full_until_ > now || (!is_full() && admits(size))) return false;
    is_reading_ = true;
    return true;
  }
  /// Whether new messages must wait for the sizes that are being read.
  bool delays_messages() const noexcept { return is_reading_ && !is_full(); }
  void end_read() noexcept { is_reading_ = false; }
  /// `others`: the sum of what the other partitions have published.
  void refresh(std::uint64_t size, std::uint64_t others, tick now) noexcept {
    // One step is always allowed: the published sizes may be outdated.
    allowance_ = std::max(most_ - std::min(others, most_), step_);
    shrink(size);
    full_until_ = admits(size) ? 0 : now + full_poll_ms;
  }

  /// The partition's previous owner has published `size`.
  void restore_published(std::uint64_t size) noexcept { stored_size_ = size; }
  /// What a partition with `size` messages must publish; none: the store has that already.
  std::optional<std::uint64_t> publish(std::uint64_t size) noexcept {
    if (std::exchange(stored_size_, published(size)) == published(size)) return std::nullopt;
    return stored_size_;
  }

 private:
  /// How often a partition of a full queue checks for room.
  static constexpr tick full_poll_ms = 250;

  std::uint64_t published(std::uint64_t size) const noexcept { return size < step_ ? 0 : size; }

  std::uint64_t most_, step_;
  std::uint64_t allowance_ = 0, stored_size_ = 0;
  tick full_until_ = 0;  ///< 0: the queue is not full
  bool is_loaded_ = false, is_reading_ = false;
};

}  // namespace coppice::detail
