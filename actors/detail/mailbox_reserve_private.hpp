// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>
#include <coppice/actors/detail/reserve_ledger_private.hpp>

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string_view>

namespace coppice::detail {

struct core;

/// The memory that the mailboxes of a system share for bursts: the thread-safe shell around
/// `reserve_ledger`. See docs/concepts/scheduling.md.
class mailbox_reserve {
 public:
  using list_id = reserve_ledger::list_id;

  explicit mailbox_reserve(const core& home) noexcept : home_(home) {}

  std::uint64_t limit() const noexcept;
  std::uint64_t used() const noexcept;
  void set_limit(std::uint64_t bytes) noexcept;
  /// A node has found its memory limit, which lowers the default size.
  void on_memory_limit(std::uint64_t bytes) noexcept;
  /// True once each time that the reserve is empty again after it has held many megabytes.
  bool has_large_burst_ended() noexcept;

  /// For a full list that only one thread uses. True: it takes `x`, and has to call `settle` as it
  /// shrinks, until that returns false.
  bool admits(list_id list, const node& x);
  bool settle(list_id list, std::size_t size, std::size_t capacity) noexcept;

 private:
  friend class cell;  // a mailbox changes under the mutex

  static std::size_t bytes_of(const node& x) noexcept;
  /// Requires the mutex. `advice` stays as it is if the reserve is switched off.
  bool has_room(list_id list, std::size_t bytes, std::string_view& advice) const noexcept;

  const core& home_;
  mutable std::mutex mutex_;
  reserve_ledger ledger_;
  bool has_default_size_ = false;
};

/// The part of the reserve that one list of an actor uses. Only for the actor's thread.
class reserve_share {
 public:
  reserve_share() = default;
  reserve_share(const reserve_share&) = delete;
  reserve_share& operator=(const reserve_share&) = delete;
  ~reserve_share() { settle(0, max_size); }

  /// Whether the list, which is full, may take `x`.
  bool admits(mailbox_reserve& from, const node& x) {
    if (!is_one_way(x) || !from.admits(this, x)) return false;
    from_ = &from;
    return true;
  }
  /// The list has shrunk to `size` messages.
  void settle(std::size_t size, std::size_t capacity) noexcept {
    if (from_ && !from_->settle(this, size, capacity)) from_ = nullptr;
  }
  bool is_in_use() const noexcept { return from_ != nullptr; }

 private:
  static constexpr std::size_t max_size = lane::max_capacity;

  mailbox_reserve* from_ = nullptr;
};

}  // namespace coppice::detail
