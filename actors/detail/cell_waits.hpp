// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <utility>
#include <vector>

#include <coppice/actors/detail/cell.hpp>

/// An actor's pending waits, when there are many. Up to `few` waits are kept in one list of their
/// cell and searched linearly. Beyond that, a table indexes them by number, so that a reply is
/// matched among 100,000 in constant time. Pure: time is passed in, and no wait is owned.
namespace coppice::detail {

/// Puts `w` at the head of a list.
inline void enlist(waiting& w, waiting*& first) noexcept {
  w.next = first;
  w.previous = &first;
  if (first) first->previous = &w.next;
  first = &w;
}

/// A chained hash table. Neighbouring chains form a shelf, and a tournament tree over the shelves
/// leads to the earliest deadline in logarithmic time. A wait that ends only unlinks itself, so the
/// tree holds lower bounds, which `take_due` corrects.
class wait_shelves {
 public:
  /// Up to this many waits, a linear search is cheap enough that no index is needed.
  static constexpr std::uint32_t few = 32;

  /// `count`: the number of the actor's waits, including this one.
  void add(waiting& w, std::uint32_t count) {
    if (chains_.size() < count) grow();
    put(w);
  }

  waiting* find(std::uint32_t seq) noexcept {
    if (chains_.empty()) return nullptr;
    waiting* w = chains_[chain_of(seq)];
    while (w && w->seq != seq) w = w->next;
    return w;
  }

  /// Moves the waits that are due by `at` to the list `into`. Returns how many tree nodes and waits
  /// it has visited.
  std::size_t take_due(tick at, waiting*& into) noexcept {
    return chains_.empty() ? 0 : take_due_below(root, at, into);
  }

  /// No later than the first deadline; zero: there is none. It may belong to a finished wait until
  /// the next `take_due`.
  tick next() const noexcept {
    return chains_.empty() || earliest_[root] == never ? 0 : earliest_[root];
  }

  template <class F>
  void for_each(F visit) {
    for (waiting* const first : chains_)
      for (waiting* w = first; w; w = w->next) visit(*w);
  }

  /// Moves all waits to the list `into`.
  void clear(waiting*& into) noexcept {
    for (waiting* const& first : chains_)
      while (waiting* w = first) {
        take_out(*w);
        enlist(*w, into);
      }
    *this = {};
  }

 private:
  static constexpr tick never = std::numeric_limits<tick>::max();
  static constexpr std::size_t chains_per_shelf = 8, root = 1;

  static void take_out(waiting& w) noexcept {
    *w.previous = w.next;
    if (w.next) w.next->previous = w.previous;
  }

  std::size_t shelves() const noexcept { return chains_.size() / chains_per_shelf; }

  /// Consecutive numbers get neighbouring chains. Each pass around the table has another offset, so
  /// that the waits do not share a few chains if, say, every 1,024th request stays unanswered.
  std::size_t chain_of(std::uint64_t seq) const noexcept {
    const std::uint64_t pass = seq >> std::countr_zero(chains_.size());
    return (seq + (pass * 0x9e37'79b9'7f4a'7c15 >> 32U)) & (chains_.size() - 1);
  }

  void put(waiting& w) noexcept {
    // A pause has no number and is never looked up.
    const std::size_t chain = chain_of(w.seq ? w.seq : ++pauses_);
    enlist(w, chains_[chain]);
    if (!w.until) return;
    const std::size_t leaf = shelves() + chain / chains_per_shelf;
    for (std::size_t i = leaf; i >= root && earliest_[i] > w.until; i /= 2) earliest_[i] = w.until;
  }

  std::size_t take_due_below(std::size_t i, tick at, waiting*& into) noexcept {
    if (earliest_[i] > at) return 1;
    if (i >= shelves()) return 1 + take_due_from_shelf(i - shelves(), at, into);
    const std::size_t left = take_due_below(2 * i, at, into);
    const std::size_t right = take_due_below(2 * i + 1, at, into);
    earliest_[i] = std::min(earliest_[2 * i], earliest_[2 * i + 1]);
    return 1 + left + right;
  }

  std::size_t take_due_from_shelf(std::size_t shelf, tick at, waiting*& into) noexcept {
    std::size_t visited = 0;
    tick earliest = never;
    for (std::size_t i = 0; i < chains_per_shelf; ++i)
      for (waiting* rest = chains_[shelf * chains_per_shelf + i]; rest; ++visited) {
        waiting& w = *std::exchange(rest, rest->next);
        if (w.until > at) {
          earliest = std::min(earliest, w.until);
        } else if (w.until) {
          take_out(w);
          enlist(w, into);
        }
      }
    earliest_[shelves() + shelf] = earliest;
    return visited;
  }

  void grow() {
    std::vector<waiting*> chains(2 * std::max<std::size_t>(chains_.size(), few));
    std::vector<tick> earliest(2 * chains.size() / chains_per_shelf, never);
    waiting* all = nullptr;
    clear(all);
    chains_ = std::move(chains);
    earliest_ = std::move(earliest);
    while (waiting* w = all) {
      take_out(*w);
      put(*w);
    }
  }

  std::vector<waiting*> chains_;  ///< their number is a power of two
  /// The tree. Node `i` has the children `2 * i` and `2 * i + 1`; the second half are the shelves.
  std::vector<tick> earliest_;
  std::uint32_t pauses_ = 0;
};

}  // namespace coppice::detail
