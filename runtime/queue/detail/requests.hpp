// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/trace_scope.hpp>
#include <coppice/supervision/calls.hpp>

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

/// Requests to a partition, sent by `coppice queue` from any node. Fields may only be appended.
namespace coppice::detail {

/// The number of partitions of a queue. It is part of the stored keys, so it must never change.
inline constexpr std::uint32_t queue_lanes = 32;

/// The number by which operators know a waiting message or a dead letter.
constexpr std::uint64_t letter_number(std::uint64_t in_lane, std::uint32_t lane) noexcept {
  return in_lane * queue_lanes + lane;
}

/// Why an attempt has failed. Consecutive identical failures share one entry.
struct queue_cause {
  std::int64_t at = 0;  ///< the latest failure, in milliseconds since 1970
  std::uint32_t times = 1;
  std::uint8_t code = 0;  ///< an `errc`
  bool begun = false;  ///< a consumer may have handled it
  std::string why{};
};

/// A dead letter: an event that is no longer retried.
struct queue_letter {
  std::uint64_t number = 0;  ///< within its partition
  std::int64_t put = 0, died = 0;  ///< in milliseconds since 1970
  std::uint32_t tries = 0;
  std::vector<queue_cause> causes{};
  std::string event{};  ///< its fields, as JSON; only if one letter was asked for
  bool is_overtaken = false;  ///< see `delivery_ledger::is_overtaken`
};

/// A message's place in a listing.
struct message_position {
  enum class section : std::uint8_t { failed, untried, dead };
  section in = section::failed;
  std::uint64_t number = 0;  ///< see `letter_number`

  auto operator<=>(const message_position&) const = default;  // NOLINT(modernize-use-nullptr)
};

/// Selects messages by hashes, so a few others may be selected too.
struct message_filter {
  std::uint32_t key = 0;  ///< an `order_hash`, in an inbox that of the receiver's key; 0: any
  std::uint64_t sender = 0;  ///< a `sender_hash`; 0: any
  // For listings only.
  message_position after{};
  std::uint32_t limit = 0;
  bool with_dead_letters = false;  ///< all of them, whatever their keys and senders
};

/// Where a partition keeps a message.
struct message_location {
  message_position at{};
  std::string row{};  ///< its key in the store
  bool is_in_flight = false;
  std::int64_t due_in = 0;  ///< milliseconds until its retry; 0: it has no delay left
};

struct queue_report {
  std::uint64_t waiting = 0, aside = 0, in_hand = 0, dead = 0;
  std::int64_t oldest = 0;  ///< its enqueue time in milliseconds since 1970; 0: there is none
  bool paused = false;
  std::uint64_t handled = 0;  ///< since the partition was opened on this node
  std::uint64_t lately = 0;  ///< handled in the last ten-second interval
  std::uint64_t changed = 0;  ///< messages that the call has retried or dropped
  std::vector<queue_letter> letters{};
  std::uint32_t lanes = 0;  ///< in a combined report, the partitions that have replied
  std::uint64_t overtaken = 0;  ///< among the dead letters that the call has retried
  std::vector<message_location> located{};  ///< in the order of their positions
  std::string refusal{};  ///< why `drop_waiting` has left a message that exists
};

struct queue_call {
  enum class verb : std::uint8_t {
    look,
    letters,
    letter,
    retry,
    drop,
    pause,
    resume,
    locate,
    retry_waiting,
    drop_waiting
  };

  static constexpr std::string_view name = "coppice.queue";
  std::uint32_t lane = 0;
  verb what = verb::look;
  std::uint64_t number = 0;  ///< selects a dead letter or a waiting message; 0: all
  message_filter filter{};  ///< for `locate` and `retry_waiting`
  static constexpr auto priority = never_shed;
  using reply = queue_report;
  static constexpr auto key = &queue_call::lane;
};

struct partition_backlog {
  std::uint64_t messages = 0;
  bool is_full = false;  ///< outbox rows wait because the queue has reached its limit
};

/// Makes a partition look for outbox rows.
struct adopt_rows {
  static constexpr std::string_view name = "coppice.adopt";
  std::uint32_t lane = 0;
  static constexpr auto priority = never_shed;
  using reply = partition_backlog;
  static constexpr auto key = &adopt_rows::lane;
};

/// A broker's message that this build cannot read.
struct queue_stray {
  static constexpr std::string_view name = "coppice.stray";
  std::string shape{};  ///< its schema; empty: the message is not an event
  std::string fields{};  ///< encoded as in the message
  std::string names{};  ///< hashes of their names; may be empty
  std::string event{};  ///< its name; empty: the producer has sent none
  static constexpr auto priority = never_shed;
  using reply = done;
};
/// It holds a program's message, whose trace and deferral tag must reach the store.
template <>
inline constexpr bool is_traced<queue_stray> = true;

}  // namespace coppice::detail
