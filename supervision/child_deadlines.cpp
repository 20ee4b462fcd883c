// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/detail/child_deadlines.hpp>

#include <algorithm>

namespace coppice::detail {

void child_deadlines::add(entry added, const decision& of, std::span<const cell_ptr> cells) {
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

std::optional<child_deadlines::entry> child_deadlines::take_due(std::chrono::milliseconds now,
                                                                const decision& of,
                                                                std::span<const cell_ptr> cells) {
  while (!heap_.empty() && heap_.front().at <= now) {
    std::pop_heap(heap_.begin(), heap_.end());
    const entry due = heap_.back();
    heap_.pop_back();
    if (is_armed(due, of, cells)) return due;
  }
  return std::nullopt;
}

bool child_deadlines::is_armed(const entry& e, const decision& of,
                               std::span<const cell_ptr> cells) {
  return of.awaits(e.child, e.incarnation, e.which) &&
         static_cast<std::uint32_t>(cells[e.child]->number()) == e.address;
}

}  // namespace coppice::detail
