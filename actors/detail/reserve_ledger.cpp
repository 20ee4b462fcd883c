// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/reserve_ledger_private.hpp>

#include <algorithm>
#include <tuple>

namespace coppice::detail {

std::size_t reserve_ledger::messages(list_id list) const noexcept {
  const auto found = accounts_.find(list);
  return found == accounts_.end() ? 0 : found->second.sum.messages;
}

const reserve_ledger::backlog* reserve_ledger::oldest() const noexcept {
  const auto found = std::ranges::min_element(accounts_, {}, [](const auto& each) {
    return std::tie(each.second.of.since, each.second.of.owner);
  });
  return found == accounts_.end() ? nullptr : &found->second.of;
}

/// A list may hold a multiple of what is free, as in "Dynamic queue length thresholds for
/// shared-memory packet switches" (Choudhury and Hahne 1998). One list thus gets up to 15/16.
bool reserve_ledger::admits(list_id list, std::size_t bytes) const noexcept {
  constexpr std::uint64_t multiple = 15;
  const auto found = accounts_.find(list);
  const std::uint64_t own = found == accounts_.end() ? 0 : found->second.sum.bytes;
  return used_ + bytes <= limit_ && own / multiple <= limit_ - used_ - bytes;
}

void reserve_ledger::add(list_id list, std::size_t bytes) {
  constexpr std::size_t messages_per_batch = 64;
  account& own = accounts_.at(list);
  if (own.batches.empty() || own.batches.back().messages == messages_per_batch)
    own.batches.emplace_back();
  for (batch* const each : {&own.batches.back(), &own.sum}) {
    ++each->messages;
    each->bytes += bytes;
  }
  used_ += bytes;
  peak_ = std::max(peak_, used_);
}

bool reserve_ledger::settle(list_id list, std::size_t size, std::size_t capacity) noexcept {
  const auto found = accounts_.find(list);
  if (found == accounts_.end()) return false;
  account& own = found->second;
  const std::size_t excess = size - std::min(size, capacity);
  while (own.sum.messages > excess) {
    batch& oldest = own.batches.front();
    const std::size_t count = std::min(oldest.messages, own.sum.messages - excess);
    const std::uint64_t bytes = oldest.bytes * count / oldest.messages;
    used_ -= bytes;
    for (batch* const each : {&oldest, &own.sum}) {
      each->messages -= count;
      each->bytes -= bytes;
    }
    if (oldest.messages == 0) own.batches.pop_front();
  }
  if (excess == 0) accounts_.erase(found);
  return excess > 0;
}

void reserve_ledger::transfer(list_id from, list_id to) {
  const auto moved = accounts_.extract(from);
  if (moved.empty()) return;
  const account& old = moved.mapped();
  account& own = accounts_.try_emplace(to, account{old.of}).first->second;
  own.batches.insert(own.batches.begin(), old.batches.begin(), old.batches.end());
  own.sum.messages += old.sum.messages;
  own.sum.bytes += old.sum.bytes;
}

}  // namespace coppice::detail
