// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace coppice::detail {

struct commit_id {
  std::uint64_t writer = 0;  ///< the process, see `durable_registry::writer_id`; 0: no commit
  std::uint64_t number = 0;  ///< unique within that process

  friend bool operator==(const commit_id&, const commit_id&) = default;
};

/// The last commit of each process that has recently written a record. It is stored in the record,
/// so an actor that has no reply to a commit can find out whether it was written. A rejected
/// version is no such reply, because the store's client may have sent the commit twice. Pure.
class commit_log {
 public:
  enum class verdict : std::uint8_t {
    written,
    not_written,
    unknown  ///< the record no longer shows it
  };
  /// A further writer displaces the one whose last commit is the oldest.
  static constexpr std::size_t max_writers = 8;
  /// How long a commit remains in a tombstone at least: half of a tombstone's lifetime.
  static constexpr std::chrono::hours retention{12};

  /// Adds a commit that the record holds. Oldest first.
  void add(commit_id stored);
  /// A commit is about to be sent. It replaces a pending one that the store has refused.
  void begin(commit_id next) noexcept { pending_ = next; }
  /// The store has acknowledged the pending commit.
  void confirm();

  /// Calls `f` with each commit that the record is to hold, including the pending one.
  template <class F>
  void for_each(F f) const {
    std::size_t displaced = surplus();
    for (const commit_id& x : confirmed_) {
      if (x.writer == pending_.writer) continue;
      if (displaced > 0) --displaced;
      else f(x);
    }
    if (pending_.writer != 0) f(pending_);
  }
  /// The number of calls that `for_each` makes.
  std::size_t size() const noexcept { return others() - surplus() + (pending_.writer != 0); }

  /// Whether no other process can be looking for its commit here, so the record may be deleted.
  bool has_only(std::uint64_t writer) const noexcept;
  /// Whether no actor has written the record since the last confirmed commit. `found`: its log.
  bool has_same_commits(const commit_log& found) const noexcept {
    return !confirmed_.empty() && confirmed_ == found.confirmed_;
  }
  /// What became of the pending commit, which was sent `age` ago. `found`: the record's log now;
  /// null if this build cannot parse the record.
  verdict judge(const commit_log* found, std::chrono::milliseconds age) const noexcept;

 private:
  bool contains(const commit_id& x) const noexcept;
  std::uint64_t last_number_of(std::uint64_t writer) const noexcept;
  std::size_t others() const noexcept;
  std::size_t surplus() const noexcept;

  std::vector<commit_id> confirmed_;  ///< oldest first
  commit_id pending_;
};

}  // namespace coppice::detail
