// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/actors/detail/wait_budget.hpp>

#include <cstddef>
#include <optional>

namespace coppice::detail {

/// Makes a one-way message a dead letter of `group`.
void discard(node* event, dead_letter_reason why, const cell& group) noexcept;

/// The room for the messages that wait in a group for a host. A one-way message waits for as long
/// as it takes, so only memory limits them. The group keeps the messages in its own order.
class host_wait {
 public:
  /// Further one-way messages use the mailbox reserve, and further requests are refused.
  static constexpr std::size_t capacity = 60'000;

  explicit host_wait(const cell& group) : bytes(group), group_(group) {}
  host_wait(const host_wait&) = delete;
  host_wait& operator=(const host_wait&) = delete;
  ~host_wait();

  /// The group keeps the result with the one-way message. Nothing: it has become a dead letter.
  std::optional<wait_budget::share> add(node* event);
  /// One of them has left.
  void remove() noexcept;
  std::size_t size() const noexcept { return size_; }

  wait_budget bytes;  ///< of those messages, and of the waiting requests

 private:
  const cell& group_;
  reserve_share reserve_;
  std::size_t size_ = 0;
};

}  // namespace coppice::detail
