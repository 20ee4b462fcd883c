// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/rows/group_rows_private.hpp>
#include <coppice/runtime/durable/rows/row_cache_private.hpp>

#include <map>

namespace coppice::detail {

/// What an active actor knows about its journals, tables and indexes.
struct actor_rows {
  const group_rows& declared;
  row_cache cache;
  collection_ledger heads{};  ///< with the changes of the current turn
  std::vector<std::string> index_keys{};  ///< of its row in each index; empty: it has no state
  std::string read_from{}, read_to{};  ///< the range of the last read of the store
  bool is_read_outdated = false;  ///< a row in it has been written since it began
  std::uint64_t seen_erasures = 0;  ///< see `durable_registry::erasures`

  // Since the turn began or was last committed:
  std::size_t written_rows = 0, written_bytes = 0;
  /// The fields of a newer build in the table rows that the turn has read, by key. When the first
  /// map is full, it replaces the second.
  std::map<std::string, preserved_fields> newer_fields{}, earlier_newer_fields{};
};

}  // namespace coppice::detail
