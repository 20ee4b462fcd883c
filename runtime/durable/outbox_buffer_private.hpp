// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/outbox_ledger.hpp>
#include <coppice/runtime/durable/detail/receiver.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/supervision/groups/detail/stored_message.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

/// An inbox has this many partitions. It is part of the stored keys, so it must never change.
inline constexpr std::uint32_t inbox_partitions = 8;
/// The partition of an inbox that takes reminders, and no messages.
inline constexpr std::uint32_t reminder_partition = 0;

struct outgoing_message {
  std::shared_ptr<receiver_backlog> to;
  std::uint32_t partition = 0;
  std::string shape{}, names{};  ///< see `outbox_row`
  outbox_row::message message{};
  std::string event{};  ///< see `outbox_row`
};

/// Whether a keyed group accepts the key.
constexpr bool is_receiver_key(std::string_view key) noexcept {
  constexpr std::size_t longest = 256;
  return !key.empty() && key.size() <= longest;
}

/// Addresses `message` to an inbox. Messages with the same `order` are delivered in order.
outgoing_message message_for_inbox(std::shared_ptr<receiver_backlog> to,
                                   const stored_message& message, std::string_view order);

/// Turns one actor's messages and reminders into rows. What a turn adds takes effect with
/// `stage_turn`, so a commit in the middle of a turn includes nothing of it. Pure, except that it
/// counts staged messages in their receivers' backlogs.
class outbox_buffer {
 public:
  struct commit {
    std::vector<store::piece> rows;
    std::vector<rows_written> notices;
  };

  /// `sender`: the actor's group and key, as in its record's key. `ledger` must outlive the buffer.
  outbox_buffer(std::shared_ptr<receiver_backlog> own_group, std::string sender,
                outbox_ledger& ledger, std::size_t max_row_bytes);
  ~outbox_buffer();
  outbox_buffer(const outbox_buffer&) = delete;
  outbox_buffer& operator=(const outbox_buffer&) = delete;

  const std::string& sender() const noexcept { return sender_; }

  // The current turn.
  void add(outgoing_message x);
  /// Replaces the reminder with the name `x.reminder`. `context`: see `pack_context`.
  void set_reminder(stored_message x, std::int64_t due, std::string context = {});
  void cancel_reminder(std::string_view name);
  void cancel_all_reminders();
  /// The handler of `fired` has succeeded. Unless the turn has replaced or cancelled it, removes
  /// the reminder, or sets a periodic one for its first period after `now`.
  void finish_reminder(const stored_message& fired, std::int64_t now);
  bool has_reminder(std::string_view name) const;
  /// When the reminder with this name, period and event is due. Empty: there is none.
  std::optional<std::int64_t> due_of_same_reminder(const stored_message& x) const;
  /// Whether the reminder with this name is known to be stored with the schema of `x`.
  bool has_same_schema(const stored_message& x) const;
  std::size_t reminder_count() const noexcept { return reminder_count_; }
  std::size_t reminders_with_prefix(std::string_view prefix) const;
  bool has_turn_changes() const noexcept {
    return !turn_messages_.empty() || !turn_reminders_.empty();
  }
  bool has_turn_messages_for(const receiver_backlog& to) const noexcept;
  std::size_t turn_bytes() const noexcept { return turn_bytes_; }
  void discard_turn() noexcept;

  /// `now`: in microseconds since 1970.
  void stage_turn(std::uint64_t now);
  bool has_staged_rows() const noexcept { return !open_rows_.empty() || !staged_.rows.empty(); }
  std::size_t staged_bytes() const noexcept { return staged_bytes_; }
  /// The rows of all staged turns. Updates the ledger, so it precedes the encoding of the record.
  commit take(std::uint64_t now);
  /// A number that no other committed turn of this actor has had. `now`: as for `stage_turn`.
  std::uint64_t next_counter(std::uint64_t now) noexcept;

 private:
  struct new_reminder {
    stored_message message;
    std::int64_t due;
    std::string context;
  };
  struct open_row {
    rows_written notice;
    outbox_row row{};
    std::size_t bytes = 0;
  };

  void stage_message(outgoing_message&& x, std::uint64_t now);
  void stage_reminder(const std::string& name, std::optional<new_reminder>&& x, std::uint64_t now);
  void close(const std::string& prefix, open_row& x, std::uint64_t now);

  const std::shared_ptr<receiver_backlog> own_group_;
  const std::string sender_;
  outbox_ledger& ledger_;
  const std::size_t max_row_bytes_;

  std::vector<outgoing_message> turn_messages_;
  /// By name; empty: it is cancelled.
  std::map<std::string, std::optional<new_reminder>, std::less<>> turn_reminders_;
  std::size_t reminder_count_;  ///< as the current turn sees them
  std::size_t turn_bytes_ = 0;

  std::map<std::string, open_row> open_rows_;  ///< by the prefix of their keys
  commit staged_;
  std::int64_t earliest_due_ = 0;  ///< of the staged reminders; 0: there are none
  std::size_t staged_bytes_ = 0;
};

}  // namespace coppice::detail
