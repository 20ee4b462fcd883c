// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Decides whether a partition may deliver a message without waiting for its next commit. That is
/// safe if the last commit could have released the same delivery, had a permit been free: the
/// message and the outcomes of its key are committed, and the delivery reports committed progress.
/// A crash then repeats more deliveries, so this is only for consumers that deduplicate. Pure.
class early_delivery {
 public:
  /// What one commit contains.
  struct checkpoint {
    std::uint64_t changes = 0;  ///< how many outcomes and other changes
    std::uint64_t last = 0;  ///< the number of the newest message
    std::uint64_t floor = 0;  ///< see `delivery_progress`
    std::int64_t started_at = 0;  ///< in milliseconds
  };

  /// `window`: the limit for deliveries whose outcome is not committed; 0: none is early.
  explicit early_delivery(std::size_t window) noexcept : window_(window) {}

  bool is_enabled() const noexcept { return window_ > 0; }

  /// A message with this key hash has left the partition.
  void on_outcome(std::uint32_t key) {
    if (is_enabled()) outcomes_.emplace_back(++changes_, key);
  }
  /// A retry record, a dead letter or a suspicion has changed. Deliveries wait for that commit.
  void on_other_change() noexcept { last_other_change_ = ++changes_; }

  /// Describes a commit that starts now and contains all changes so far.
  checkpoint begin_commit(std::uint64_t last, std::uint64_t floor, std::int64_t now) noexcept {
    is_committing_ = true;
    return {changes_, last, floor, now};
  }
  /// Stays true while a commit is repeated on a full disk.
  bool is_committing() const noexcept { return is_committing_; }
  void on_committed(const checkpoint& commit) noexcept {
    is_committing_ = false;
    committed_ = commit;
    std::erase_if(outcomes_, [&](const auto& outcome) { return outcome.first <= commit.changes; });
  }

  /// `in_flight`: the partition's deliveries, including this one.
  bool allows(std::uint64_t number, std::uint32_t key, std::size_t in_flight,
              std::int64_t now) const noexcept {
    return now - committed_.started_at <= max_age_ms && number <= committed_.last &&
           last_other_change_ <= committed_.changes && outcomes_.size() + in_flight <= window_ &&
           outcomes_.size() <= max_searched &&
           std::none_of(outcomes_.begin(), outcomes_.end(),
                        [key](const auto& outcome) { return outcome.second == key; });
  }
  std::uint64_t committed_floor() const noexcept { return committed_.floor; }

 private:
  /// Bounds the time that `allows` takes.
  static constexpr std::size_t max_searched = 256;
  /// A node that has been paused for longer may have lost the partition.
  static constexpr std::int64_t max_age_ms = 1'000;

  const std::size_t window_;
  std::uint64_t changes_ = 0, last_other_change_ = 0;
  checkpoint committed_;
  bool is_committing_ = false;
  /// The uncommitted outcomes: their position among the changes, and their key hash.
  std::vector<std::pair<std::uint64_t, std::uint32_t>> outcomes_;
};

}  // namespace coppice::detail
