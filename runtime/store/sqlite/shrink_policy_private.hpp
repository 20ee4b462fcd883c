// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

namespace coppice::store {

/// Decides when a store file returns free pages and WAL space to the file system. Pure.
///
/// SQLite searches its whole free list for each page that it cuts off the file. Shrinking therefore
/// keeps pace with deletions, so that the list stays short, instead of waiting for an idle store.
class shrink_policy {
 public:
  using clock = std::chrono::steady_clock;

  /// Shrinking starts above `start_bytes` of free pages, and leaves `keep_bytes` for new records.
  static constexpr std::uint64_t start_bytes = 32 << 20, keep_bytes = 16 << 20;
  static constexpr std::uint64_t max_step_bytes = 32 << 20, max_wal_bytes = 32 << 20;
  /// The step after a failure: small enough for the space that the WAL has on a full disk.
  static constexpr std::uint64_t retry_step_bytes = 256 << 10;
  static constexpr std::chrono::milliseconds step_time{5}, max_step_time{50}, retry_delay{1'000};
  static constexpr std::chrono::seconds wal_truncation_interval{10};

  struct step {
    std::uint64_t required_bytes = 0;  ///< recently freed; these may take `max_step_time`
    std::uint64_t max_bytes = 0;

    bool is_complete(std::uint64_t released_bytes, clock::duration elapsed) const noexcept {
      return released_bytes >= max_bytes ||
             elapsed >= (released_bytes < required_bytes ? max_step_time : step_time);
    }
  };

  /// The step to run now, if any. The caller reports its end with `finished` or `failed`.
  std::optional<step> next(std::uint64_t free_bytes, clock::time_point now) noexcept {
    shrinking_ = free_bytes > (shrinking_ ? keep_bytes : start_bytes);
    backlog_bytes_ = std::min(backlog_bytes_, std::max(free_bytes, start_bytes));
    if (!shrinking_) return std::nullopt;
    const std::uint64_t freed = free_bytes - std::min(free_bytes, backlog_bytes_);
    constexpr std::uint64_t urgent_bytes = 4 << 20;
    if (now < resume_at_ && (retrying_ || freed < urgent_bytes)) return std::nullopt;
    return step{freed,
                std::min(free_bytes - keep_bytes, retrying_ ? retry_step_bytes : max_step_bytes)};
  }
  /// Requests get at least as much time as the step took, unless they free more pages.
  void finished(std::uint64_t free_bytes, clock::time_point began, clock::time_point now) noexcept {
    backlog_bytes_ = std::max(free_bytes, start_bytes);
    resume_at_ = now + (now - began);
    retrying_ = false;
  }
  void failed(clock::time_point now) noexcept {
    resume_at_ = now + retry_delay;
    retrying_ = true;
  }
  bool is_shrinking() const noexcept { return shrinking_; }

  /// Whether to rebuild the file instead of running a step. The free list can become long all the
  /// same: after a huge commit, during a backup, or under an earlier release. Steps then take
  /// minutes in all, whereas the time for a rebuild depends mostly on the pages in use.
  bool take_rebuild(std::uint64_t free_bytes, std::uint64_t used_bytes,
                    clock::time_point now) noexcept {
    constexpr std::uint64_t min_free_bytes = 256 << 20, max_used_bytes = 64 << 20;
    if (free_bytes < min_free_bytes || used_bytes > max_used_bytes || now < rebuild_at_)
      return false;
    rebuild_at_ = now + std::chrono::seconds{30};  // it fails on a full disk
    return true;
  }

  /// Whether to truncate the WAL now. The interval spares a stream of large commits from growing it
  /// again each time.
  bool take_wal_truncation(std::uint64_t wal_bytes, clock::time_point now) noexcept {
    if (wal_bytes <= max_wal_bytes || now < truncate_at_) return false;
    truncate_at_ = now + wal_truncation_interval;
    return true;
  }

 private:
  bool shrinking_ = false, retrying_ = false;
  std::uint64_t backlog_bytes_ = start_bytes;  ///< free pages that earlier steps have left
  clock::time_point resume_at_{}, rebuild_at_{}, truncate_at_{};
};

}  // namespace coppice::store
