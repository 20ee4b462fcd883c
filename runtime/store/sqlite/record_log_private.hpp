// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/runtime/store/sqlite/log_limits_private.hpp>
#include <coppice/runtime/store/sqlite/overlay_private.hpp>
#include <coppice/runtime/store/sqlite/record_table_private.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace coppice::store {

/// The records of a store file: the table `records` together with, in format 2, the table `log`.
/// Opening and reading write nothing. Functions that return an `int` return SQLite's result code,
/// which is `SQLITE_DONE` on success.
class record_log {
 public:
  /// Replays the log. The error says what is damaged. Must be destroyed before `db` is closed.
  static result<std::unique_ptr<record_log>> open(sqlite3* db, const log_limits& limits = {});

  int read(const look& l, record& into);
  /// 0: the record does not exist.
  int read_version(std::string_view key, std::uint64_t& into);
  std::uint64_t count();
  const record_overlay& overlay() const noexcept { return overlay_; }

  // In a transaction, which ends with `prepare_commit` and `end_transaction`. An empty value
  // deletes the record.
  int put(std::string_view key, std::uint64_t version, std::string_view value);
  /// Applied if the record has the version `expected`.
  record_table::outcome replace(std::string_view key, std::uint64_t version, std::string_view value,
                                std::uint64_t expected);
  /// Deletes up to `most`, and subtracts their number from it.
  int delete_tombstones(std::uint64_t below, std::uint32_t& most);

  /// How much of the log a transaction folds into `records`.
  enum class folding : std::uint8_t { none, slice, all };
  int prepare_commit(folding how);
  void end_transaction(bool is_committed);

 private:
  /// A pass over the overlay in key order, after which the log's earlier rows are not needed.
  struct fold {
    std::uint64_t last_row = 0;  ///< 0: no pass is running
    std::size_t bytes = 0;  ///< of the rows up to that one
    std::string next_key{};
  };

  record_log(sqlite3* db, const log_limits& limits) noexcept : db_(db), limits_(limits) {}
  result<void> replay();
  int scan(const look& l, std::vector<piece>& into);
  int fold_some(std::size_t least_bytes, std::size_t most_bytes);
  int take_cache_misses();

  sqlite3* const db_;
  const log_limits limits_;
  std::unique_ptr<record_table> table_;
  sqlite_statement get_, get_version_, scan_;
  sqlite_statement append_, retire_;  ///< null in format 1
  record_overlay overlay_;
  fold fold_, committed_fold_;
};

/// Adds the log, or folds and removes it, in one transaction. No `record_log` may be open on `db`.
result<void> change_store_format(sqlite3* db, int format);

}  // namespace coppice::store
