// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/calendar_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/supervision/groups/detail/stored_message.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

/// What an inbox reads from an encoded `stored_message` in order to schedule it.
namespace coppice::detail {

/// The hash of the receiving actor's key, never 0. Damaged messages share one.
inline std::uint32_t receiver_of_message(std::string_view body) {
  reader from{std::as_bytes(std::span{body}), 0};
  std::size_t fields = 0;
  std::string_view to;
  return order_hash(from.array(fields) && from.text(to) ? to : std::string_view{});
}

/// The `sender_hash` of the sending actor.
inline std::uint64_t sender_of_message(std::string_view body) {
  reader from{std::as_bytes(std::span{body}), 0};
  std::size_t fields = 0;
  std::string_view sender;
  return from.array(fields) && from.skip() && from.text(sender) ? sender_hash(sender) : 0;
}

/// In milliseconds. 0: it is not a periodic reminder.
inline std::int64_t period_of_message(std::string_view body) {
  stored_message message;
  if (!read_value(body, message)) return 0;
  // A calendar's later intervals may be much shorter than this one.
  constexpr std::int64_t hour = 3'600'000;
  return calendar_suffix_in(message).empty() ? message.period : std::min(message.period, hour);
}

}  // namespace coppice::detail
