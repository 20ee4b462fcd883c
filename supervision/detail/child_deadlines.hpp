// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/supervision/decision.hpp>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace coppice::detail {

/// The deadlines that a `decision` has set for its children. Cancelling one costs nothing, because
/// it stays in the heap for a while. Pure: time is passed in. `cells` is indexed by `child_index`.
class child_deadlines {
 public:
  struct entry {
    std::chrono::milliseconds at;
    child_index child;
    std::uint32_t incarnation;
    deadline_kind which;
    std::uint32_t address = 0;  ///< the child's number, because its index may be reused
    bool operator<(const entry& other) const noexcept { return at > other.at; }
  };

  void add(entry added, const decision& of, std::span<const cell_ptr> cells) {
    // Most deadlines are cancelled: remove those before they outnumber the others.
    constexpr std::size_t worth_sweeping = 64;
    if (heap_.size() > worth_sweeping && heap_.size() == heap_.capacity()) {
      std::erase_if(heap_, [&](const entry& e) { return !is_armed(e, of, cells); });
      std::make_heap(heap_.begin(), heap_.end());
      heap_.reserve(2 * heap_.size());  // or the next sweep may follow at once
    }
    added.address = static_cast<std::uint32_t>(cells[added.child]->number());
    heap_.push_back(added);
    // They mostly arrive in order.
    if (heap_.size() > 1 && heap_[heap_.size() / 2 - 1] < heap_.back())
      std::push_heap(heap_.begin(), heap_.end());
  }

  bool empty() const noexcept { return heap_.empty(); }
  /// It may be a cancelled one. Requires `!empty()`.
  tick first() const noexcept { return heap_.front().at.count(); }

  /// Takes a deadline that has passed, and was not cancelled.
  std::optional<entry> take_due(std::chrono::milliseconds now, const decision& of,
                                std::span<const cell_ptr> cells) {
    while (!heap_.empty() && heap_.front().at <= now) {
      std::pop_heap(heap_.begin(), heap_.end());
      const entry due = heap_.back();
      heap_.pop_back();
      if (is_armed(due, of, cells)) return due;
    }
    return std::nullopt;
  }

 private:
  static bool is_armed(const entry& e, const decision& of, std::span<const cell_ptr> cells) {
    return of.awaits(e.child, e.incarnation, e.which) &&
           static_cast<std::uint32_t>(cells[e.child]->number()) == e.address;
  }

  std::vector<entry> heap_;
};

}  // namespace coppice::detail
