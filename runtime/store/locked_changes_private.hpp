// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <string>
#include <vector>

namespace coppice::store {

/// The changes that wait because another transaction has locked one of their rows, and the later
/// changes of the same rows. A `batcher` keeps them here, so that its other requests continue.
/// Changes that share a row are written in the order in which they were added. The rows of the
/// catalog need no order. Pure.
class locked_changes {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  struct entry {
    change what;
    reply_slot<written> slot;
    time_point arrived;
    time_point due{};  ///< of its next attempt
  };
  /// Identifies an entry. Later entries have greater numbers.
  using number = std::uint64_t;

  bool empty() const noexcept { return entries_.empty(); }
  /// Whether the request must wait for one of the changes.
  bool blocks(const change& c) const;
  bool blocks(const look& l) const;

  void add(entry waiting);
  /// The entry that is due first, among those that follow no other. Requires `!empty()`.
  number next() const;
  /// The caller may move the change and its slot out for an attempt.
  entry& at(number n) { return entries_.at(n).waiting; }
  void remove(number n);
  /// Calls `visit` with each entry, and removes those for which it returns true.
  void remove_if(const std::function<bool(entry&)>& visit);

 private:
  struct listed {
    entry waiting;
    std::vector<std::string> keys;
  };

  std::map<number, listed> entries_;
  std::map<std::string, std::list<number>> by_key_;  ///< each list ascends
  number last_ = 0;
};

}  // namespace coppice::store
