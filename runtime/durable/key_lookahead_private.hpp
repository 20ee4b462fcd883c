// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <atomic>
#include <cstdint>
#include <map>
#include <string>

namespace coppice::detail {

/// Lookups of single rows (see `reply_table`) for requests that are still in an actor's mailbox. A
/// lookup in the request's own turn waits behind the previous commit, so each request would need a
/// commit.
///
/// Only the turn that takes a lookup can add a row for its key in this process, and the version
/// check detects a row from another process.
class key_lookahead {
 public:
  /// The limits for one actor, and for the lookups that a node has in flight.
  static constexpr std::uint32_t max_lookups = 64, max_in_flight = 256;

  enum class verdict : std::uint8_t { not_requested, unknown, absent };

  /// `in_flight` is shared by the node, and must outlive this object.
  explicit key_lookahead(std::atomic<std::uint32_t>& in_flight) noexcept : in_flight_(in_flight) {}

  /// Removes the lookup for the reply with this name.
  verdict take(const std::string& name);
  bool has_room(const cell& here) const noexcept;
  /// Does nothing if the name has a lookup already.
  void start(cell& here, const store::address& at, const std::string& name, store::look rows);
  /// Drops the lookups of requests that have left the mailbox without a turn.
  template <class IsWaiting>
  void retain(const IsWaiting& is_waiting) {
    std::erase_if(lookups_, [&](const auto& each) { return !is_waiting(each.first); });
  }

 private:
  struct lookup : waiting {
    ~lookup() { finish(); }
    void finish() noexcept;

    std::atomic<std::uint32_t>* counted_in = nullptr;  ///< null: it has ended
    bool is_absent = false;
  };

  std::atomic<std::uint32_t>& in_flight_;
  std::map<std::string, lookup> lookups_;
};

}  // namespace coppice::detail
