// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <cstddef>
#include <deque>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Owns connections, and finds those whose deadline is due without touching the others. The
/// deadlines lie side by side, so a search reads eight bytes for an idle connection. A connection
/// changes its deadline several times per request, which therefore takes no lock. Thread-safe.
template <class Owner, class Time>
class alarm_table {
 public:
  using owners = std::vector<std::shared_ptr<Owner>>;

  /// One owner's deadline. Valid until it is passed to `remove`.
  class alarm {
   public:
    void set(Time at) const noexcept { at_->store(at, std::memory_order_relaxed); }

   private:
    friend alarm_table;
    std::atomic<Time>* at_ = nullptr;
    std::size_t index_ = 0;
  };

  /// The new owner is due until it sets its alarm.
  alarm add(std::shared_ptr<Owner> owner) {
    const std::lock_guard lock{mutex_};
    if (free_.empty()) {
      free_.push_back(owners_.size());
      owners_.emplace_back();
      times_.emplace_back();
    }
    alarm added;
    added.index_ = free_.back();
    added.at_ = &times_[added.index_];
    free_.pop_back();
    added.set(Time{});
    owners_[added.index_] = std::move(owner);
    return added;
  }
  /// Returns the owner, so that it is not destroyed under the table's lock.
  std::shared_ptr<Owner> remove(const alarm& which) {
    const std::lock_guard lock{mutex_};
    free_.push_back(which.index_);
    return std::move(owners_[which.index_]);
  }

  owners due(Time now) const {
    const std::lock_guard lock{mutex_};
    owners found;
    auto owner = owners_.begin();
    for (const std::atomic<Time>& at : times_) {
      if (at.load(std::memory_order_relaxed) <= now && *owner) found.push_back(*owner);
      ++owner;
    }
    return found;
  }
  owners all() const {
    const std::lock_guard lock{mutex_};
    owners found;
    for (const std::shared_ptr<Owner>& owner : owners_)
      if (owner) found.push_back(owner);
    return found;
  }
  std::size_t size() const {
    const std::lock_guard lock{mutex_};
    return owners_.size() - free_.size();
  }

 private:
  mutable std::mutex mutex_;
  std::deque<std::atomic<Time>> times_;  ///< its elements never move
  owners owners_;  ///< in the same order; null where the place is free
  std::vector<std::size_t> free_;
};

}  // namespace coppice::detail
