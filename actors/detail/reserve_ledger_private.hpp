// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <unordered_map>
#include <utility>

namespace coppice::detail {

/// The rule of the mailbox reserve: lists may exceed their capacities while there are bytes left,
/// and the largest are refused first. A list is a mailbox, or any other queue of messages. Its
/// newest messages are the ones that count as being in the reserve. Pure: time is passed in.
class reserve_ledger {
 public:
  using list_id = const void*;
  struct backlog {
    std::string owner;  ///< an actor's path
    tick since = 0;
  };

  std::uint64_t limit() const noexcept { return limit_; }
  std::uint64_t used() const noexcept { return used_; }
  std::size_t messages(list_id list) const noexcept;
  /// The highest use since the last call.
  std::uint64_t take_peak() noexcept { return std::exchange(peak_, used_); }
  /// Null if no list has an account.
  const backlog* oldest() const noexcept;

  /// A lower limit removes no message.
  void set_limit(std::uint64_t bytes) noexcept { limit_ = bytes; }
  /// Whether a full list may take one more message.
  bool admits(list_id list, std::size_t bytes) const noexcept;
  bool has_account(list_id list) const noexcept { return accounts_.contains(list); }
  void open(list_id list, backlog of) { accounts_.try_emplace(list, account{std::move(of)}); }
  /// The list must have an account.
  void add(list_id list, std::size_t bytes);
  /// Frees what the list no longer needs, now that it has `size` messages. False: its account is
  /// closed.
  bool settle(list_id list, std::size_t size, std::size_t capacity) noexcept;
  /// All messages of `from` have moved to `to`.
  void transfer(list_id from, list_id to);

 private:
  /// Consecutive messages, which count as being of the same size.
  struct batch {
    std::size_t messages = 0;
    std::uint64_t bytes = 0;
  };
  struct account {
    backlog of;
    batch sum{};
    std::deque<batch> batches{};  ///< the oldest first
  };

  std::unordered_map<list_id, account> accounts_;
  std::uint64_t limit_ = 0, used_ = 0, peak_ = 0;
};

}  // namespace coppice::detail
