// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

/// The store: records under keys, each with the version of its last change. An engine is an actor
/// that handles `change` and `look`, and replies to a change when it is committed.
namespace coppice::store {

/// The first byte of a tombstone: a durable actor's record (key `s/...`) whose state was erased and
/// that holds only its deduplication table. An engine deletes a tombstone a day after it was
/// written. Under any other key this byte has no meaning, and the value never expires.
inline constexpr std::uint64_t tombstone_format = 3;

/// Begins the keys of the catalog. Many changes at once may carry the same row of it.
inline constexpr std::string_view catalog_root = "k/";

struct written {
  std::uint64_t version = 0;  ///< 0: the version was not `seen`, and nothing was written
  bool full = false;  ///< between processes: the store is full, and nothing was written
};

/// A row written atomically with its parent record and guarded by the parent's version. If a change
/// names a key several times, the last one counts. A key may have 2,000 bytes of any kind.
struct piece {
  std::string key;
  std::string value;  ///< empty: deletes the row
};

/// All its rows are visible once it is acknowledged, and to a `look` whose `key` is the record.
/// Until then, other scans on etcd may see only the lowest keys of a large change; if its writer
/// dies, scans complete it. With `seen` 0 and no `value` it leaves no version behind, so a retry
/// applies it again: use that only to delete rows.
struct change {
  std::string key;
  std::uint64_t seen = 0;  ///< the expected version; 0: the record must not exist
  std::string value;  ///< empty: deletes the record
  bool confirms = false;  ///< only checks the version; a nonzero result means that it is `seen`
  std::vector<piece> pieces{};  ///< written atomically with the record, whatever their versions
  static constexpr auto priority = detail::never_shed;
  using reply = written;

  std::size_t bytes() const noexcept {
    std::size_t n = value.size();
    for (const piece& p : pieces) n += p.key.size() + p.value.size();
    return n;
  }
};

struct record {
  std::uint64_t version = 0;  ///< 0: the record does not exist
  std::string value;
  std::vector<piece> rows{};  ///< if `look::most` is not 0
};

/// A get and an optional scan. It sees all changes that were requested before it. The rows of one
/// reply are one snapshot.
struct look {
  std::string key;
  /// Also scans up to this many records in key order, from `from` to before `to`. Returns fewer if
  /// they are large, but at least one.
  std::uint32_t most = 0;
  std::string from{}, to{};
  bool keys_only = false;  ///< the scan returns empty values
  static constexpr auto priority = detail::never_shed;
  using reply = record;
};

/// The size limit for the rows of one reply.
inline constexpr std::size_t max_row_bytes = std::size_t{1} << 20;

/// A ref to any engine.
using address = ref<change, look>;

}  // namespace coppice::store
