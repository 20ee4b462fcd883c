// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wait_budget.hpp>
#include <coppice/supervision/groups/forwarded_ask_private.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <utility>

namespace coppice::detail {

/// The requests that wait for a replica: first those that have come back, then the critical ones,
/// then all others in their order of arrival.
class replica_queue {
 public:
  enum class rank : std::uint8_t { returned, critical, ordinary };
  struct entry {
    routed_request routed;
    tick due;  ///< when it has to leave the queue
    bool forwardable;  ///< it may go to another node
    wait_budget::share weight;
  };
  using position = std::pair<rank, std::int64_t>;
  using iterator = std::map<position, entry>::iterator;

  void add(entry e, rank r) {
    ++arrivals_;
    const position at{r, r == rank::returned ? -arrivals_ : arrivals_};
    forwardable_ += e.forwardable;
    urgent_ += r != rank::ordinary;
    by_due_.emplace(e.due, at);
    entries_.emplace(at, std::move(e));
  }
  /// Does not access the request, which may have been answered. Returns the next entry.
  iterator remove(iterator at) {
    forwardable_ -= at->second.forwardable;
    urgent_ -= at->first.first != rank::ordinary;
    by_due_.erase({at->second.due, at->first});
    return entries_.erase(at);
  }

  iterator begin() noexcept { return entries_.begin(); }
  iterator end() noexcept { return entries_.end(); }
  /// The entry that is due first, or `end()`.
  iterator first_due() { return by_due_.empty() ? end() : entries_.find(by_due_.begin()->second); }

  bool empty() const noexcept { return entries_.empty(); }
  std::size_t size() const noexcept { return entries_.size(); }
  /// How many would wait ahead of a new request.
  std::size_t ahead_of(rank r) const noexcept { return r == rank::ordinary ? size() : urgent_; }
  bool has_forwardable() const noexcept { return forwardable_ > 0; }

 private:
  std::map<position, entry> entries_;
  std::set<std::pair<tick, position>> by_due_;
  std::int64_t arrivals_ = 0;
  std::size_t urgent_ = 0, forwardable_ = 0;
};

}  // namespace coppice::detail
