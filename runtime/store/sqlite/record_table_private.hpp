// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/sqlite/connection_private.hpp>

#include <cstdint>
#include <memory>
#include <string_view>

namespace coppice::store {

/// Writes the rows of the table `records`, in either layout of the store file.
///
/// SQLite stores rows in the order of their rowids, and a commit writes whole pages. Large rows
/// therefore get negative rowids, so that small rows share their pages only with each other. This
/// is only an optimisation: any rowid is valid, and earlier releases let SQLite choose them.
class record_table {
 public:
  /// As the expected version, matches every version.
  static constexpr std::uint64_t any_version = 0;

  /// Null after an error. Must be destroyed before `db` is closed.
  static std::unique_ptr<record_table> open(sqlite3* db);

  struct outcome {
    int code = SQLITE_DONE;  ///< any other value is an error
    bool applied = false;
  };
  /// Applied unless the key exists.
  outcome insert(std::string_view key, std::uint64_t version, std::string_view value);
  /// Applied if the key exists with the expected version.
  outcome update(std::string_view key, std::uint64_t version, std::string_view value,
                 std::uint64_t expected);
  outcome erase(std::string_view key, std::uint64_t expected);
  /// Inserts or updates.
  outcome put(std::string_view key, std::uint64_t version, std::string_view value);

 private:
  explicit record_table(sqlite3* db) noexcept : db_(db) {}
  outcome execute(sqlite_query& query);

  sqlite3* const db_;
  sqlite_statement insert_, update_in_place_, update_and_move_, erase_;
};

}  // namespace coppice::store
