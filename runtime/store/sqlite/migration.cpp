// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/migration_private.hpp>

#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/store/sqlite/record_log_private.hpp>
#include <coppice/runtime/store/sqlite/record_table_private.hpp>
#include <coppice/runtime/store/sqlite/snapshot_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <sys/statvfs.h>

#include <chrono>
#include <cstdint>

namespace coppice::store {

namespace {

std::string in_mebibytes(std::uint64_t bytes) {
  return std::to_string((bytes + (1 << 20) - 1) >> 20) + " MiB";
}

error migration_error(sqlite3* db) { return {errc::failed, sqlite3_errmsg(db)}; }

bool merge_and_truncate_wal(sqlite3* db) {
  return sqlite3_wal_checkpoint_v2(db, "main", SQLITE_CHECKPOINT_TRUNCATE, nullptr, nullptr) ==
         SQLITE_OK;
}

/// The copy and the WAL each hold all records. A migration that is bound to fail must not fill the
/// disk for other programs at every start.
result<void> check_migration_space(const std::string& file, std::uint64_t used_bytes) {
  struct statvfs disk {};
  if (::statvfs(file.c_str(), &disk) != 0) return file_error(file, "determine the free space");
  const std::uint64_t available = std::uint64_t{disk.f_bavail} * disk.f_frsize;
  const std::uint64_t needed = 2 * used_bytes + used_bytes / 8;
  if (available >= needed || disk.f_blocks == 0) return {};  // some file systems report no size
  return error{errc::limit, "it needs " + in_mebibytes(needed) + " of free disk space, and " +
                                in_mebibytes(available) + " are available"};
}

/// Fills the empty database `to`, in key order.
result<void> copy_in_current_layout(sqlite3* from, sqlite3* to) {
  // A database in WAL mode cannot change its page size.
  const std::string page_size = std::to_string(select_number(from, "PRAGMA page_size"));
  if (run_sql(to, "PRAGMA page_size = " + page_size) != SQLITE_OK ||
      enable_shrinking(to) != SQLITE_OK || run_sql(to, "BEGIN") != SQLITE_OK ||
      create_store_schema(to) != SQLITE_OK || create_tombstone_index(to) != SQLITE_OK)
    return migration_error(to);
  const auto table = record_table::open(to);
  const auto set_store = prepare_sql(to, "UPDATE store SET id = ?, version = ?");
  if (!table || !set_store) return migration_error(to);
  const auto get_store = prepare_sql(from, "SELECT id, version FROM store");
  const auto get_records =
      prepare_sql(from, "SELECT key, version, value FROM records ORDER BY key");
  if (!get_store || !get_records) return migration_error(from);

  sqlite_query store{get_store.get()};
  if (store.step() != SQLITE_ROW) return migration_error(from);
  if (sqlite_query{set_store.get()}.with(store.bytes(0)).with(store.number(1)).step() !=
      SQLITE_DONE)
    return migration_error(to);
  sqlite_query rows{get_records.get()};
  int code = SQLITE_ROW;
  while ((code = rows.step()) == SQLITE_ROW)
    if (table->insert(rows.bytes(0), rows.number(1), rows.bytes(2)).code != SQLITE_DONE)
      return migration_error(to);
  if (code != SQLITE_DONE) return migration_error(from);
  if (run_sql(to, "COMMIT") != SQLITE_OK) return migration_error(to);
  return {};
}

result<void> rewrite_store(sqlite3* db, const std::string& file) {
  const auto staged = staged_file::create(file);
  if (!staged) return staged.error();
  const auto copy = open_descriptor((*staged)->descriptor(), true);
  if (!copy) return copy.error();
  if (auto copied = copy_in_current_layout(db, copy->get()); !copied) return copied;
  const auto records = verify_store_file((*staged)->descriptor(), "the copy");
  if (!records) return records.error();
  if (*records != select_number(db, "SELECT count(*) FROM records"))
    return error{errc::failed, "not all records could be read; the file may be damaged"};
  sqlite3_backup* const pages = sqlite3_backup_init(db, "main", copy->get(), "main");
  if (!pages) return migration_error(db);
  const int code = sqlite3_backup_step(pages, -1);
  sqlite3_backup_finish(pages);
  if (code != SQLITE_DONE) return error{errc::failed, sqlite3_errstr(code)};
  return {};
}

result<void> check_can_migrate(sqlite3* db, const std::string& file, std::uint64_t used_bytes) {
  const std::string foreign =
      select_bytes(db,
                   "SELECT name FROM sqlite_master WHERE name NOT LIKE 'sqlite%'"
                   " AND name NOT IN ('records', 'store', 'erased', 'epoch')");
  if (!foreign.empty())
    return error{errc::invalid, "it would lose `" + foreign + "`, which another program added"};
  // Also releases the space of an interrupted migration.
  if (!merge_and_truncate_wal(db)) return migration_error(db);
  return check_migration_space(file, used_bytes);
}

void migrate_layout(sqlite3* db, const std::string& path,
                    const std::function<void(bool, const std::string&)>& log) {
  const auto began = std::chrono::steady_clock::now();
  const std::string file = resolve_links(path);
  const std::uint64_t used_bytes =
      (select_number(db, "PRAGMA page_count") - select_number(db, "PRAGMA freelist_count")) *
      select_number(db, "PRAGMA page_size");
  auto done = check_can_migrate(db, file, used_bytes);
  if (done) {
    log(false, path + ": migrating " + in_mebibytes(used_bytes) +
                   " to the current layout; requests wait until that is done");
    done = rewrite_store(db, file);
    merge_and_truncate_wal(db);  // if this fails, the WAL stays valid until a later checkpoint
  }
  if (!done)
    return log(true, path +
                         ": was not migrated to the current layout: " + done.error().why()->what +
                         ". The store works, but is slower and does not shrink; correct the cause "
                         "and restart this process");
  const auto took =
      std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began);
  log(false, path + ": migrated in " + std::to_string(took.count()) + " ms");
}

}  // namespace

bool may_need_migration(const std::string& path) {
  constexpr off_t large_wal_bytes = 64 << 20;
  if (struct stat wal{};
      ::stat((resolve_links(path) + "-wal").c_str(), &wal) == 0 && wal.st_size > large_wal_bytes)
    return true;
  // Closing a descriptor that SQLite does not manage would release this process's lock on the file.
  sqlite3* db = nullptr;
  const int code = sqlite3_open_v2(path.c_str(), &db, SQLITE_OPEN_READONLY, nullptr);
  const sqlite_connection opened{db};
  sqlite3_file* file = nullptr;
  if (code == SQLITE_OK)
    sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, static_cast<void*>(&file));
  // The incremental-vacuum flag and the application id: sqlite.org/fileformat.html, 1.3.
  constexpr int flag_offset = 64;
  std::string fields(8, '\0');
  return file && file->pMethods &&
         file->pMethods->xRead(file, fields.data(), 8, flag_offset) == SQLITE_OK &&
         fields == std::string(4, '\0') + "copp";
}

void migrate_store(sqlite3* db, const std::string& path,
                   const std::function<void(bool, const std::string&)>& log) {
  const auto has_current_layout = [db] { return has_rowids(db) && can_shrink(db); };
  if (!has_current_layout()) migrate_layout(db, path, log);
  if (!has_current_layout()) return;
  if (const auto changed = change_store_format(db, sqlite_file::format); !changed)
    log(true, path + ": was not migrated to the current format: " + changed.error().why()->what +
                  ". The store works, but is slower; correct the cause and restart this process");
}

}  // namespace coppice::store
