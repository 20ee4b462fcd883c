// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/servers_private.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// The keys and values that one cluster has in etcd; see docs/internals/groups.md.
namespace coppice::store {

class etcd_keys {
 public:
  explicit etcd_keys(const std::string& cluster) : prefix_(cluster + '/') {}

  const std::string& prefix() const noexcept { return prefix_; }
  std::string mark() const { return prefix_ + "store"; }
  std::string number() const { return prefix_ + "number"; }
  /// etcd checks its quota only for the writes of the outermost transaction, so a transaction with
  /// nested writes also writes this key.
  std::string quota_check() const { return prefix_ + "written"; }
  /// While this key exists, a backup holds the transactions of a shard; see `snapshot_hold`.
  std::string hold() const { return prefix_ + "hold"; }
  std::string record(std::string_view key = {}) const { return prefix_ + "r/" + std::string{key}; }
  std::string note(std::string_view key = {}) const { return prefix_ + "n/" + std::string{key}; }
  std::string parts(std::string_view key) const { return prefix_ + "p/" + std::string{key} + '\0'; }

  /// The first key after all keys with this prefix, which ends in '/'.
  static std::string end_of(std::string prefix) {
    ++prefix.back();
    return prefix;
  }

 private:
  std::string prefix_;
};

/// Tombstones share a lease of 25 hours for one hour, so each lives for at least a day.
std::string tombstone_lease_request();
inline constexpr std::chrono::hours tombstone_lease_reuse{1};

/// The format in the store mark during a restore. All releases refuse a format above their own.
inline constexpr std::uint64_t etcd_restoring_format = 9'999;

/// A mark with a new random identity.
store_mark new_etcd_mark();
std::string encode_etcd_mark(const store_mark& mark);
/// The identity is empty if `value` is not a mark.
store_mark decode_etcd_mark(std::string_view value);
/// Decodes a mark, which is empty if its key does not exist, and checks that the store is usable.
result<store_mark> check_etcd_mark(std::string_view value, const server_options& options);

/// The note of a large change: the keys whose values, concatenated, are its encoded rows.
struct etcd_note {
  std::string prefix;  ///< ends in '/'
  std::uint64_t parts = 0;

  static etcd_note parse(std::string_view value);
  std::string part_key(std::uint64_t index) const { return prefix + std::to_string(index); }
  std::string text() const { return part_key(parts); }
  /// Holds in decimal how many of the sorted rows have been placed; absent while that is none. It
  /// is beside the parts, so releases that do not know it delete it with them.
  std::string progress_key() const { return prefix + "placed"; }
};

/// Sorts the rows of a large change into the order in which they are placed: ascending by key.
void sort_etcd_rows(std::vector<piece>& rows);
std::string encode_etcd_rows(const std::vector<piece>& rows);
/// Returns the rows sorted, because earlier releases staged them in any order.
std::optional<std::vector<piece>> decode_etcd_rows(std::string_view bytes);

}  // namespace coppice::store
