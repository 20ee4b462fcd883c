// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/reserve_ledger_private.hpp>

#include <algorithm>

namespace coppice::detail {

std::size_t reserve_ledger::messages(list_id list) const noexcept {
  const auto found = accounts_.find(list);
  return found == accounts_.end() ? 0 : found->second.messages;
}

reserve_ledger::verdict reserve_ledger::judge(list_id list, std::size_t bytes,
                                              tick now) const noexcept {
  const auto found = accounts_.find(list);
  if (found != accounts_.end() && now - found->second.over_since >= max_burst_ms)
    return verdict::lasting_overload;
  return used_ + bytes > limit_ ? verdict::used_up : verdict::admitted;
}

void reserve_ledger::add(list_id list, std::size_t bytes, tick now) {
  constexpr std::size_t messages_per_batch = 64;
  auto found = accounts_.find(list);
  if (found == accounts_.end()) found = accounts_.emplace(list, account{now}).first;
  account& own = found->second;
  if (own.batches.empty() || own.batches.back().messages == messages_per_batch)
    own.batches.emplace_back();
  ++own.batches.back().messages;
  own.batches.back().bytes += bytes;
  ++own.messages;
  used_ += bytes;
  peak_ = std::max(peak_, used_);
}

bool reserve_ledger::settle(list_id list, std::size_t size, std::size_t capacity,
                            tick now) noexcept {
  const auto found = accounts_.find(list);
  if (found == accounts_.end()) return false;
  account& own = found->second;
  const std::size_t excess = size - std::min(size, capacity);
  while (own.messages > excess) {
    batch& oldest = own.batches.front();
    const std::size_t count = std::min(oldest.messages, own.messages - excess);
    const std::uint64_t bytes = oldest.bytes * count / oldest.messages;
    used_ -= bytes;
    oldest.bytes -= bytes;
    own.messages -= count;
    oldest.messages -= count;
    if (oldest.messages == 0) own.batches.pop_front();
  }
  const bool is_overloaded = now - own.over_since >= max_burst_ms && size >= capacity / 4;
  if (excess > 0 || is_overloaded) return true;
  accounts_.erase(found);
  return false;
}

void reserve_ledger::transfer(list_id from, list_id to) {
  const auto moved = accounts_.extract(from);
  if (moved.empty()) return;
  const account& old = moved.mapped();
  account& own = accounts_.try_emplace(to, account{old.over_since}).first->second;
  own.batches.insert(own.batches.begin(), old.batches.begin(), old.batches.end());
  own.messages += old.messages;
}

}  // namespace coppice::detail
