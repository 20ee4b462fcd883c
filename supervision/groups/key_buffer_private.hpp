// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/supervision/groups/transfers_private.hpp>

#include <cstdint>
#include <map>
#include <string>
#include <utility>

namespace coppice::detail {

/// What a group holds for one key, in order: while the key's actor is paused or ending, and behind
/// the placeholders of a transfer. Its group must take all items out again.
class key_buffer {
 public:
  /// The default capacity of a mailbox.
  static constexpr std::size_t capacity = 10'000;

  bool empty() const noexcept { return items_.empty(); }
  const moving_item& front() const noexcept { return items_.front(); }
  /// Whether a message has the room that it would have in a mailbox of `mailbox_kib`.
  bool has_room(const node& x, std::uint32_t mailbox_kib) const noexcept;
  /// Whether a message of the request's sender may be among the items.
  bool may_precede(const request& x) const noexcept;

  /// Puts a returned request where its placeholder is. False: it has none.
  bool fill(node* x);
  void add(moving_item x);
  /// `first`: a chain of messages that are older than all items.
  void add_older(node* first);
  moving_item take_first();
  moving_items take_all();

  /// The placeholders expire by this time, because a sender may have given up its request.
  tick placeholders_due = 0;
  bool is_kept = false;  ///< for a transfer, so it starts no actor
  reserve_share reserve;

 private:
  moving_items items_;
  std::map<std::pair<std::string, std::uint64_t>, moving_items::iterator> placeholders_;
  std::uint64_t kib_ = 0;
};

}  // namespace coppice::detail
