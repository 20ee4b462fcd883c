// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <cstdint>

namespace coppice::detail {

/// Bounds a queue whose partitions run on several nodes. Each partition publishes its size in the
/// store, and grows by one step at most before it reads the sizes of the others again. So the queue
/// exceeds its limit by less than 32 steps, and a queue without a backlog pays nothing. Pure.
class queue_quota {
 public:
  explicit queue_quota(std::uint64_t most) noexcept
      : most_(most), step_(std::max<std::uint64_t>(most / 256, 1)) {}

  /// What a partition with `size` messages publishes.
  std::uint64_t published(std::uint64_t size) const noexcept { return size < step_ ? 0 : size; }
  /// Whether it may take another message.
  bool admits(std::uint64_t size) const noexcept { return size < allowance_; }
  /// A message has left the partition.
  void shrink(std::uint64_t size) noexcept {
    allowance_ = std::min(allowance_, published(size) + step_);
  }
  /// `others`: the sum of what the other partitions have published.
  void refresh(std::uint64_t size, std::uint64_t others) noexcept {
    // One step is always allowed: a node of an older release leaves its published sizes outdated.
    allowance_ = std::max(most_ - std::min(others, most_), step_);
    shrink(size);
  }

 private:
  std::uint64_t most_, step_;
  std::uint64_t allowance_ = 0;
};

}  // namespace coppice::detail
