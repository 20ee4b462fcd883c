// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <atomic>
#include <cstdint>
#include <utility>

namespace coppice::detail {

/// Counts a message against its receiver's `mailbox_bytes` while it waits outside the mailbox, as
/// in the wait queue of a pool. The mailbox then refuses what exceeds the limit. Any thread may
/// destroy it.
class held_weight {
 public:
  held_weight() noexcept = default;
  held_weight(cell& receiver, std::uint32_t kib) noexcept
      : receiver_(kib > 0 ? &receiver : nullptr), kib_(kib) {
    if (kib_ > 0) receiver.weight_.fetch_add(kib_, std::memory_order_relaxed);
  }
  held_weight(cell& receiver, const node& message) noexcept
      : held_weight(receiver, weight_of(message)) {}
  held_weight(held_weight&& other) noexcept
      : receiver_(std::move(other.receiver_)), kib_(std::exchange(other.kib_, 0)) {}
  held_weight& operator=(held_weight&& other) noexcept {
    std::swap(receiver_, other.receiver_);
    std::swap(kib_, other.kib_);
    return *this;
  }
  ~held_weight() {
    if (kib_ > 0) receiver_->take_off(kib_);
  }

  static std::uint32_t limit_of(const cell& receiver) noexcept { return receiver.weight_limit_; }

 private:
  cell_ptr receiver_;
  std::uint32_t kib_ = 0;
};

}  // namespace coppice::detail
