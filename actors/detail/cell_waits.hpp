// SPDX-License-Identifier: BSD-3-Clause
#pragma once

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

class wait_shelves {
 public:
  /// Up to this many waits, a linear search is cheap enough that no index is needed.
  static constexpr std::uint32_t few = 32;

  /// `count`: the number of the actor's waits, including this one.
  void add(waiting& w, std::uint32_t count) {
    if (shelves_.size() * few / 4 < count) grow();
    put(w);
  }

  waiting* find(std::uint32_t seq) noexcept {
    if (shelves_.empty()) return nullptr;
    waiting* w = shelves_[seq & (shelves_.size() - 1)].first;
    while (w && w->seq != seq) w = w->next;
    return w;
  }

  /// Moves the waits that are due by `at` to the list `into`.
  void take_due(tick at, waiting*& into) noexcept {
    for (shelf& s : shelves_) {
      if (s.earliest > at) continue;
      s.earliest = never;
      for (waiting* w = s.first; w;) {
        waiting* const next = w->next;
        if (w->until && w->until <= at) {
          take_out(*w);
          enlist(*w, into);
        } else {
          s.expect(w->until);
        }
        w = next;
      }
    }
  }

  /// No later than the first deadline; zero: there is none. It may belong to a finished wait until
  /// the next `take_due`.
  tick next() const noexcept {
    tick first = never;
    for (const shelf& s : shelves_) first = s.earliest < first ? s.earliest : first;
    return first == never ? 0 : first;
  }

  /// Moves all waits to the list `into`.
  void clear(waiting*& into) noexcept {
    for (shelf& s : shelves_)
      while (waiting* w = s.first) {
        take_out(*w);
        enlist(*w, into);
      }
    std::vector<shelf>{}.swap(shelves_);
  }

 private:
  static constexpr tick never = std::numeric_limits<tick>::max();

  struct shelf {
    waiting* first = nullptr;
    tick earliest = never;

    void expect(tick until) noexcept {
      if (until && until < earliest) earliest = until;
    }
  };

  static void take_out(waiting& w) noexcept {
    *w.previous = w.next;
    if (w.next) w.next->previous = w.previous;
  }

  void put(waiting& w) noexcept {
    // A pause has no number and is never looked up.
    const std::size_t key = w.seq ? w.seq : reinterpret_cast<std::uintptr_t>(&w) / 64;
    shelf& s = shelves_[key & (shelves_.size() - 1)];
    enlist(w, s.first);
    s.expect(w.until);
  }

  void grow() {
    std::vector<shelf> wider(shelves_.empty() ? few : shelves_.size() * 2);
    waiting* all = nullptr;
    clear(all);
    shelves_ = std::move(wider);
    while (waiting* w = all) {
      take_out(*w);
      put(*w);
    }
  }

  std::vector<shelf> shelves_;  ///< their number is a power of two
};

}  // namespace coppice::detail
