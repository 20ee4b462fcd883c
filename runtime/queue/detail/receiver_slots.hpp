// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <unordered_map>

namespace coppice::detail {

/// Limits an inbox's messages in flight to one actor, so that a slow actor with many senders leaves
/// permits for the others. Pure.
class receiver_slots {
 public:
  explicit receiver_slots(std::size_t per_receiver) noexcept : per_receiver_(per_receiver) {}

  /// False: the message waits until `leave` returns its number.
  bool enter(std::uint64_t number, std::uint64_t receiver) {
    if (holders_.contains(number)) return true;
    slots& of = receivers_[receiver];
    if (of.used == per_receiver_) return of.waiting.push_back(number), false;
    ++of.used;
    holders_.emplace(number, receiver);
    return true;
  }

  /// Frees the message's slot, if it has one. Returns the message that has got the slot.
  std::optional<std::uint64_t> leave(std::uint64_t number) {
    const auto held = holders_.extract(number);
    if (!held) return std::nullopt;
    const auto at = receivers_.find(held.mapped());
    if (at->second.waiting.empty()) {
      if (--at->second.used == 0) receivers_.erase(at);
      return std::nullopt;
    }
    const std::uint64_t next = at->second.waiting.front();
    at->second.waiting.pop_front();
    holders_.emplace(next, held.mapped());
    return next;
  }

 private:
  struct slots {
    std::size_t used = 0;
    std::list<std::uint64_t> waiting;
  };

  const std::size_t per_receiver_;
  std::unordered_map<std::uint64_t, slots> receivers_;  ///< by the hash of their keys
  std::unordered_map<std::uint64_t, std::uint64_t> holders_;  ///< message numbers, with receivers
};

}  // namespace coppice::detail
