// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <cstdint>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::store {

/// Keys with this prefix are reserved for the records of durable actors.
inline constexpr std::string_view actor_record_prefix = "s/";

/// Whether the value expires, see `tombstone_format`. The SQL engines repeat this test in `sweep`.
constexpr bool is_tombstone(std::string_view key, std::string_view value) noexcept {
  return key.starts_with(actor_record_prefix) &&
         value.starts_with(static_cast<char>(tombstone_format));
}

/// What keeps the records: a file, or servers on other machines. Its functions block. Not
/// thread-safe.
///
/// Errors: `limit`, it is full and nothing was written; `unreachable`, it does not answer, and
/// whether anything was written nobody knows: ask again; `failed`, the same of a file, which has to
/// be opened anew.
class database {
 public:
  database() = default;
  virtual ~database() = default;
  database(const database&) = delete;
  database& operator=(const database&) = delete;

  /// The store's identity: random bytes, chosen when it is created or restored.
  virtual const std::string& id() const noexcept = 0;
  /// Each change is independent of the others, in the order given. What has been written survives
  /// the loss of the process, when this returns.
  virtual result<std::vector<written>> write(std::span<const change> all) = 0;
  /// How many of these, from the first on, one `write` may take.
  virtual std::size_t most_together(std::span<const change> all) const { return all.size(); }
  virtual result<record> read(const look& l) = 0;
  /// As many of them, from the first on, as go together.
  virtual result<std::vector<record>> read_together(std::span<const look> all);
  /// Greater than all numbers before it, and than what the clock says in microseconds.
  virtual result<std::uint64_t> take_number() = 0;
  /// Deletes some or all of the tombstones that are older than a day. Called periodically; other
  /// requests wait meanwhile.
  virtual void sweep() {}

  /// Requested: nobody waits for an answer any more.
  std::stop_token stop{};
};

/// `write`, also when there is no room: what only asks whether a record is still the same is then
/// answered all the same, and the others say `written::full`.
result<std::vector<written>> write_what_fits(database& to, std::span<const change> all);

/// A node asks less than 2^8 times in a microsecond, which is what a store's numbers count.
inline constexpr int calls_per_number = 8;

/// Microseconds since 1970.
std::uint64_t microseconds_now();

}  // namespace coppice::store
