// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <deque>
#include <limits>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Owns connections, and finds those whose deadline is due without touching the others. The
/// deadlines lie in blocks, and a search skips each block whose earliest one is not due. A
/// connection changes its deadline several times per request, which therefore takes no lock.
/// Thread-safe.
template <class Owner, class Time>
class alarm_table {
  static constexpr std::size_t block_size = 64;

  struct block {
    void lower_bound_to(Time at) noexcept {
      Time known = bound.load();
      while (at < known && !bound.compare_exchange_weak(known, at)) {
      }
    }

    std::atomic<Time> bound{};  ///< no deadline of an owner is earlier
    std::array<std::atomic<Time>, block_size> deadlines{};
    std::array<std::shared_ptr<Owner>, block_size> owners{};  ///< null where the place is free
  };
  static constexpr Time never() noexcept {
    if constexpr (requires { Time::max(); }) return Time::max();
    else return std::numeric_limits<Time>::max();
  }

 public:
  using owners = std::vector<std::shared_ptr<Owner>>;

  /// One owner's deadline. Valid until it is passed to `remove`. One thread at a time may set it.
  class alarm {
   public:
    void set(Time at) const noexcept {
      std::atomic<Time>& own = block_->deadlines[index_];
      if (at >= own.load(std::memory_order_relaxed))
        return own.store(at, std::memory_order_relaxed);
      // A search resets the bound and then reads the deadlines, so one of the two sees the other.
      own.store(at);
      block_->lower_bound_to(at);
    }

   private:
    friend alarm_table;
    block* block_ = nullptr;
    std::size_t index_ = 0;
  };

  /// The new owner is due until it sets its alarm.
  alarm add(std::shared_ptr<Owner> owner) {
    const std::lock_guard lock{mutex_};
    if (free_.empty()) add_block();
    const alarm added = free_.back();
    free_.pop_back();
    added.block_->owners[added.index_] = std::move(owner);
    added.block_->deadlines[added.index_] = Time{};
    added.block_->lower_bound_to(Time{});
    return added;
  }
  /// Returns the owner, so that it is not destroyed under the table's lock.
  std::shared_ptr<Owner> remove(const alarm& which) {
    const std::lock_guard lock{mutex_};
    free_.push_back(which);
    return std::move(which.block_->owners[which.index_]);
  }

  owners due(Time now) {
    const std::lock_guard lock{mutex_};
    owners found;
    for (block& each : blocks_) {
      if (now < each.bound.load()) continue;
      Time earliest = never();
      each.bound = earliest;
      for (std::size_t i = 0; i < block_size; ++i) {
        if (!each.owners[i]) continue;
        const Time at = each.deadlines[i].load();
        earliest = std::min(earliest, at);
        if (at <= now) found.push_back(each.owners[i]);
      }
      each.lower_bound_to(earliest);
    }
    return found;
  }
  owners all() const {
    const std::lock_guard lock{mutex_};
    owners found;
    for (const block& each : blocks_)
      for (const std::shared_ptr<Owner>& owner : each.owners)
        if (owner) found.push_back(owner);
    return found;
  }
  std::size_t size() const {
    const std::lock_guard lock{mutex_};
    return blocks_.size() * block_size - free_.size();
  }

 private:
  void add_block() {
    alarm place;
    place.block_ = &blocks_.emplace_back();
    for (place.index_ = block_size; place.index_-- > 0;) free_.push_back(place);
  }

  mutable std::mutex mutex_;
  std::deque<block> blocks_;  ///< its elements never move
  std::vector<alarm> free_;
};

}  // namespace coppice::detail
