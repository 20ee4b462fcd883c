// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/outbox_keys_private.hpp>

#include <cstdint>
#include <string>
#include <string_view>

/// The rows of idempotency keys; see docs/internals/idempotency.md. With `<path>` for
/// `<group>/<actor>/`, they are:
///
///     i/<path><name><expiry>           one reply
///     i/<path>%-b<hashes>/<expiry>     a block of replies, with a hash of each name
///     x/<expiry>/<path><name>          lists the row `i/` with that name, and those in its value
///     x/<time>/<path>%-r<listed at>    lists the actor's record
///
/// No escaped key contains "%-". The expiry is part of a row's key, so that the deletion of an
/// expired row cannot remove that of a key which is used again.
namespace coppice::detail {

inline constexpr std::string_view key_root = "i/", expiry_root = "x/";
inline constexpr std::string_view block_mark = "%-b", record_mark = "%-r";

/// `record`: an actor's key in the store.
inline std::string path_of_record(std::string_view record) {
  return std::string{record.substr(2)} + '/';
}

inline std::string expiry_row_key(std::int64_t time, std::string_view path, std::string_view name) {
  return (key_at_time(std::string{expiry_root}, time) += '/').append(path).append(name);
}

/// The parts of a row key `x/`. Views into that key.
struct expiry_row {
  explicit expiry_row(std::string_view key) : time(time_in_key(key, expiry_root)) {
    key.remove_prefix(std::min(key.size(), expiry_root.size() + time_digits + 1));
    path = key.substr(0, key.find('/', key.find('/') + 1) + 1);
    name = key.substr(path.size());
  }
  bool lists_record() const noexcept { return !path.empty() && name.starts_with(record_mark); }
  std::string record() const { return "s/" + std::string{path.substr(0, path.size() - 1)}; }

  std::int64_t time;
  std::string_view path, name;
};

inline std::string name_of_listed_record(std::int64_t listed_at) {
  return key_at_time(std::string{record_mark}, listed_at);
}

/// Whether a row `i/` is a block.
inline bool is_block_of_replies(std::string_view key) {
  const std::size_t actor_end = key.find('/', key.find('/', key_root.size()) + 1);
  return key.substr(actor_end + 1).starts_with(block_mark);
}

}  // namespace coppice::detail
