// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// The rows of the outbox and of reminders; see docs/internals/outbox.md.
namespace coppice::detail {

/// Messages from one commit for one partition. Stored: fields are appended.
struct outbox_row {
  struct message {
    std::uint32_t order = 0;  ///< the hash of its ordering key; 0: it has none
    std::string body{};
    std::string trace{};  ///< see `pack_context`; empty: it has none
  };
  std::string shape{}, names{};  ///< the schema of the bodies; empty: they are `stored_message`s
  std::vector<message> messages{};
  std::string event{};  ///< the name of the bodies' event; empty as `shape`, or it is not recorded
};

inline constexpr std::string_view outbox_root = "o/";

inline std::string outbox_prefix(std::string_view receiver) {
  return std::string{outbox_root} + key_segment(receiver) + '/';
}
inline std::string outbox_prefix(std::string_view receiver, std::uint32_t partition) {
  std::string prefix = outbox_prefix(receiver);
  append_hex(prefix, partition, 2);
  return prefix + '/';
}
/// `sender`: its group and key, as in its record's key.
inline std::string outbox_key(std::string prefix, std::uint64_t counter, std::size_t messages,
                              std::string_view sender) {
  append_hex(prefix, counter, 16);
  append_hex(prefix += '/', messages, 6);
  return (prefix += '/') += sender;
}

struct parsed_outbox_key {
  std::string_view prefix;  ///< up to and including the partition
  std::string receiver;
  std::uint32_t partition = 0, messages = 0;
  std::string_view sender{};
};
inline std::optional<parsed_outbox_key> parse_outbox_key(std::string_view key) {
  constexpr std::size_t partition_size = 4, count_at = partition_size + 17, count_size = 6;
  const std::size_t end = key.find('/', outbox_root.size());
  if (end == std::string_view::npos || key.size() < end + count_at + count_size)
    return std::nullopt;
  return parsed_outbox_key{key.substr(0, end + partition_size),
                           from_key_segment(key.substr(0, end).substr(outbox_root.size())),
                           hex_in<std::uint32_t>(key.substr(end + 1, 2)),
                           hex_in<std::uint32_t>(key.substr(end + count_at, count_size)),
                           key.substr(std::min(key.size(), end + count_at + count_size + 1))};
}

/// The width of a time in a key, in milliseconds since 1970.
inline constexpr int time_digits = 12;

/// All keys below `prefix` with an earlier time are less than this.
inline std::string key_at_time(std::string prefix, std::int64_t time) {
  append_hex(prefix, static_cast<std::uint64_t>(time), time_digits);
  return prefix;
}
inline std::int64_t time_in_key(std::string_view key, std::string_view prefix) {
  return hex_in<std::int64_t>(key.substr(prefix.size(), time_digits));
}

inline std::string reminder_prefix(std::string_view group) {
  return "w/" + key_segment(group) + '/';
}
inline std::uint64_t nonce_in_key(std::string_view key, std::string_view prefix) {
  return hex_in<std::uint64_t>(
      key.substr(std::min(prefix.size() + time_digits + 1, key.size()), 16));
}
inline std::string reminder_key(std::string_view group, std::int64_t due, std::uint64_t nonce,
                                std::string_view sender) {
  std::string key = key_at_time(reminder_prefix(group), due) + '/';
  append_hex(key, nonce, 16);
  return (key += '/') += sender;
}

}  // namespace coppice::detail
