// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>
#include <coppice/actors/detail/reserve_ledger_private.hpp>
#include <coppice/actors/detail/status_board_private.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <mutex>
#include <optional>
#include <string>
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

  /// Measures the node's memory, and returns the size in KiB from which a backlog must not grow.
  using meter = std::function<std::uint32_t()>;
  static constexpr std::uint32_t any_backlog = std::numeric_limits<std::uint32_t>::max();
  /// The previous meter is not called after this returns.
  void set_meter(meter of_node);
  /// Whether a mailbox that holds `backlog_kib` must refuse a one-way message of `kib`. Large
  /// messages can fill the memory between two of the node's own readings, so each MiB has its own.
  bool lacks_memory(std::uint32_t backlog_kib, std::uint32_t kib);

  /// A mailbox or list without an exact capacity has dropped a one-way message.
  void note_loss(const cell& owner, std::string_view advice) noexcept;
  /// A recent loss, or else a lasting backlog.
  std::optional<status_finding> finding() const;

  /// For a full list that only one thread uses. True: it takes `x`, and has to call `settle` as it
  /// shrinks, until that returns false.
  bool admits(list_id list, const cell& owner, const node& x);
  /// The list counts as a backlog until `settle` returns false.
  void note_backlog(list_id list, const cell& owner);
  bool settle(list_id list, std::size_t size, std::size_t capacity) noexcept;

 private:
  friend class cell;  // a mailbox changes under the mutex

  static std::size_t bytes_of(const node& x) noexcept;
  /// Requires the mutex. `advice` stays as it is if the reserve is switched off.
  bool has_room(list_id list, std::size_t bytes, std::string_view& advice) const noexcept;
  /// Requires the mutex.
  void open(list_id list, const cell& owner);

  const core& home_;
  mutable std::mutex mutex_;
  reserve_ledger ledger_;
  bool has_default_size_ = false;
  reserve_ledger::backlog last_loss_;
  std::string loss_advice_;
  std::mutex meter_mutex_;
  meter meter_;
  std::atomic<bool> has_meter_{false};
  std::atomic<std::uint32_t> unmeasured_kib_{0}, largest_backlog_kib_{any_backlog};
};

/// The part of the reserve that one list of an actor uses. Only for the actor's thread.
class reserve_share {
 public:
  reserve_share() = default;
  reserve_share(const reserve_share&) = delete;
  reserve_share& operator=(const reserve_share&) = delete;
  ~reserve_share() { settle(0, max_size); }

  /// Whether the list, which is full, may take `x`.
  bool admits(const cell& owner, const node& x);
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
