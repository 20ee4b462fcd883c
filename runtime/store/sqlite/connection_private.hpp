// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <sqlite3.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

/// SQLite helpers and the schema, shared by the store file and by backups.
namespace coppice::store {

struct sqlite_closer {
  void operator()(sqlite3* db) const noexcept { sqlite3_close_v2(db); }
  void operator()(sqlite3_stmt* prepared) const noexcept { sqlite3_finalize(prepared); }
};
using sqlite_connection = std::unique_ptr<sqlite3, sqlite_closer>;
using sqlite_statement = std::unique_ptr<sqlite3_stmt, sqlite_closer>;

/// One execution of a prepared statement.
class sqlite_query {
 public:
  explicit sqlite_query(sqlite3_stmt* what) noexcept : what_(what) {}
  ~sqlite_query() {
    sqlite3_reset(what_);
    sqlite3_clear_bindings(what_);
  }
  sqlite_query(const sqlite_query&) = delete;
  sqlite_query& operator=(const sqlite_query&) = delete;

  /// The bytes must outlive the query.
  sqlite_query& with(std::string_view bytes) noexcept {
    sqlite3_bind_blob64(what_, ++bound_, bytes.data() ? bytes.data() : "", bytes.size(),
                        SQLITE_STATIC);
    return *this;
  }
  sqlite_query& with(std::uint64_t number) noexcept {
    sqlite3_bind_int64(what_, ++bound_, static_cast<sqlite3_int64>(number));
    return *this;
  }
  int step() noexcept { return sqlite3_step(what_); }
  std::uint64_t number(int column) const noexcept {
    return static_cast<std::uint64_t>(sqlite3_column_int64(what_, column));
  }
  std::string bytes(int column) const {
    const void* data = sqlite3_column_blob(what_, column);
    return {static_cast<const char*>(data ? data : ""),
            static_cast<std::size_t>(sqlite3_column_bytes(what_, column))};
  }

 private:
  sqlite3_stmt* what_;
  int bound_ = 0;
};

/// Returns SQLite's result code.
int run_sql(sqlite3* db, const std::string& sql) noexcept;
/// Null after an error.
sqlite_statement prepare_sql(sqlite3* db, const char* sql) noexcept;
/// The first column of the first row; 0 or empty if there is none.
std::uint64_t select_number(sqlite3* db, const char* sql);
std::string select_bytes(sqlite3* db, const char* sql);

/// Opens the database in an open file, which needs no name. There is no locking, no journal and no
/// syncing, and a WAL is ignored. The descriptor must outlive the connection.
result<sqlite_connection> open_descriptor(int descriptor, bool writable);

/// Pages that SQLite has written and that are not in the file yet.
struct page_buffer {
  static constexpr std::size_t max_bytes = std::size_t{64} << 20;
  std::map<sqlite3_int64, std::string> pages;  ///< by offset
  sqlite3_int64 file_size = 0;
  bool overflowed = false;
};
/// Makes a connection from `open_descriptor` write to `buffer` and never touch its empty file.
/// Reads return zeros. That suits only the target of `sqlite3_backup`, which overwrites whole pages
/// and keeps the first page in memory.
void buffer_writes(sqlite3* db, page_buffer& buffer);

/// Makes an empty database able to return free pages to the file system. Must precede its first
/// transaction. Returns SQLite's result code.
int enable_shrinking(sqlite3* db);
bool can_shrink(sqlite3* db);
/// False for the first layout, in which `records` is a `WITHOUT ROWID` table.
bool has_rowids(sqlite3* db);
/// Creates the tables of an empty store of format 1 with a new identity. Returns SQLite's result
/// code.
int create_store_schema(sqlite3* db);
/// Raises it to format 2.
int create_store_log(sqlite3* db);
/// 0 after an error.
int store_format(sqlite3* db);
/// Creates the index that `sqlite_file::sweep` uses, unless it exists.
int create_tombstone_index(sqlite3* db);
/// `not_found` if the database is empty, `invalid` if it is not a store that this build can use.
result<void> check_store_schema(sqlite3* db, const std::string& path);
/// Checks that this process may write the store file, its WAL and its directory. SQLite itself
/// reports missing permissions as I/O errors.
result<void> check_store_permissions(const std::string& path);

}  // namespace coppice::store
