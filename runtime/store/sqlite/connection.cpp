// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/connection_private.hpp>

#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <fcntl.h>

#include <cerrno>

namespace coppice::store {

namespace {

constexpr int store_application_id = 0x636f7070;  // "copp"

}  // namespace

int run_sql(sqlite3* db, const std::string& sql) noexcept {
  return sqlite3_exec(db, sql.c_str(), nullptr, nullptr, nullptr);
}

sqlite_statement prepare_sql(sqlite3* db, const char* sql) noexcept {
  sqlite3_stmt* prepared = nullptr;
  sqlite3_prepare_v2(db, sql, -1, &prepared, nullptr);
  return sqlite_statement{prepared};
}

std::uint64_t select_number(sqlite3* db, const char* sql) {
  const sqlite_statement prepared = prepare_sql(db, sql);
  if (!prepared) return 0;
  sqlite_query row{prepared.get()};
  return row.step() == SQLITE_ROW ? row.number(0) : 0;
}

std::string select_bytes(sqlite3* db, const char* sql) {
  const sqlite_statement prepared = prepare_sql(db, sql);
  if (!prepared) return {};
  sqlite_query row{prepared.get()};
  return row.step() == SQLITE_ROW ? row.bytes(0) : std::string{};
}

int enable_shrinking(sqlite3* db) { return run_sql(db, "PRAGMA auto_vacuum = INCREMENTAL"); }

bool can_shrink(sqlite3* db) { return select_number(db, "PRAGMA auto_vacuum") == 2; }

bool has_rowids(sqlite3* db) { return prepare_sql(db, "SELECT rowid FROM records") != nullptr; }

int create_store_schema(sqlite3* db) {
  return run_sql(
      db, "PRAGMA application_id = " + std::to_string(store_application_id) +
              "; PRAGMA user_version = " + std::to_string(sqlite_file::format_without_log) +
              "; CREATE TABLE records (key BLOB NOT NULL PRIMARY KEY, version INTEGER NOT NULL,"
              " value BLOB NOT NULL);"
              " CREATE TABLE store (id BLOB NOT NULL, version INTEGER NOT NULL);"
              " INSERT INTO store VALUES (randomblob(16), 0)");
}

int create_store_log(sqlite3* db) {
  return run_sql(db,
                 "CREATE TABLE log (number INTEGER PRIMARY KEY, changes BLOB NOT NULL);"
                 " PRAGMA user_version = 2");
}

int store_format(sqlite3* db) { return static_cast<int>(select_number(db, "PRAGMA user_version")); }

int create_tombstone_index(sqlite3* db) {
  return run_sql(
      db,
      "CREATE INDEX IF NOT EXISTS erased ON records (version) WHERE substr(value, 1, 1) = x'03'");
}

result<void> check_store_schema(sqlite3* db, const std::string& path) {
  if (run_sql(db, "SELECT count(*) FROM sqlite_master") != SQLITE_OK)
    return error{errc::invalid, path + ": is damaged or is not a store: " + sqlite3_errmsg(db)};
  const std::uint64_t owner = select_number(db, "PRAGMA application_id");
  const std::uint64_t format = select_number(db, "PRAGMA user_version");
  if (owner == 0 && select_number(db, "SELECT count(*) FROM sqlite_master") == 0)
    return error{errc::not_found, path + ": is empty: there is no store in it"};
  if (owner != store_application_id)
    return error{errc::invalid, path + ": is another program's database; choose another file"};
  if (format > sqlite_file::format)
    return error{errc::invalid, path + ": has format " + std::to_string(format) +
                                    ", and this build knows " +
                                    std::to_string(sqlite_file::format) +
                                    " at most; use the newer build that wrote it"};
  return {};
}

result<void> check_store_permissions(const std::string& path) {
  const auto allows = [](const std::string& name, int mode) {
    return ::faccessat(AT_FDCWD, name.c_str(), mode, AT_EACCESS) == 0;
  };
  const std::string file = resolve_links(path), wal = file + "-wal", directory = directory_of(file);
  for (const std::string& name : {file, wal})
    if (!allows(name, R_OK | W_OK) && errno != ENOENT)
      return file_error(name, "read and write the file");
  if (!allows(wal, F_OK) && !allows(directory, W_OK | X_OK))
    return file_error(directory, "create a file in this directory");
  return {};
}

}  // namespace coppice::store
