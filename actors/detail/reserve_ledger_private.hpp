// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <unordered_map>
#include <utility>

namespace coppice::detail {

/// The rule of the mailbox reserve: a burst may exceed a list's capacity, but a lasting overload
/// may not. A list is a mailbox, or any other queue of messages. Its newest messages are the ones
/// that count as being in the reserve. Pure: time is passed in.
class reserve_ledger {
 public:
  using list_id = const void*;
  /// A list that has been over its capacity for this long takes no more until its backlog is gone.
  static constexpr tick max_burst_ms = 5'000;

  enum class verdict : std::uint8_t { admitted, used_up, lasting_overload };

  std::uint64_t limit() const noexcept { return limit_; }
  std::uint64_t used() const noexcept { return used_; }
  std::size_t messages(list_id list) const noexcept;
  /// The highest use since the last call.
  std::uint64_t take_peak() noexcept { return std::exchange(peak_, used_); }

  /// A lower limit removes no message.
  void set_limit(std::uint64_t bytes) noexcept { limit_ = bytes; }
  /// Whether a full list may take one more message.
  verdict judge(list_id list, std::size_t bytes, tick now) const noexcept;
  void add(list_id list, std::size_t bytes, tick now);
  /// Frees what the list no longer needs, now that it has `size` messages. True: it has to report
  /// its size again.
  bool settle(list_id list, std::size_t size, std::size_t capacity, tick now) noexcept;
  /// All messages of `from` have moved to `to`.
  void transfer(list_id from, list_id to);

 private:
  /// Consecutive messages, which count as being of the same size.
  struct batch {
    std::size_t messages = 0;
    std::uint64_t bytes = 0;
  };
  struct account {
    tick over_since = 0;
    std::size_t messages = 0;
    std::deque<batch> batches{};  ///< the oldest first
  };

  std::unordered_map<list_id, account> accounts_;
  std::uint64_t limit_ = 0, used_ = 0, peak_ = 0;
};

}  // namespace coppice::detail
