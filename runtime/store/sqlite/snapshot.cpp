// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/snapshot_private.hpp>

#include <coppice/runtime/store/database_private.hpp>
#include <coppice/runtime/store/sqlite/record_table_private.hpp>
#include <coppice/runtime/store/sqlite/watch_private.hpp>

#include <fcntl.h>

#include <algorithm>
#include <cerrno>

namespace coppice::store {

namespace {

class sqlite_writer : public snapshot_writer {
 public:
  sqlite_writer(staged_file& target, sqlite_connection db) : target_(target), db_(std::move(db)) {}

  result<void> begin(bool with_log) {
    // The cache of 32 MiB helps when keys arrive out of order.
    if (enable_shrinking(db_.get()) == SQLITE_OK &&
        run_sql(db_.get(), "PRAGMA cache_size = -32768; BEGIN") == SQLITE_OK &&
        create_store_schema(db_.get()) == SQLITE_OK &&
        (!with_log || create_store_log(db_.get()) == SQLITE_OK) &&
        create_tombstone_index(db_.get()) == SQLITE_OK)
      table_ = record_table::open(db_.get());
    if (!table_) return write_error();
    return {};
  }

  result<void> add(std::span<const piece> rows) override {
    for (const piece& row : rows)
      if (const auto inserted = table_->insert(row.key, version_, row.value); !inserted.applied)
        return inserted.code != SQLITE_DONE
                   ? write_error()
                   : error{errc::failed, target_.path() + ": the source has a duplicate key"};
    added_ += rows.size();
    return {};
  }

  result<void> commit(std::uint64_t last_number) override {
    const std::string counter = std::to_string(std::max(last_number, version_));
    if (run_sql(db_.get(), "UPDATE store SET version = " + counter + "; COMMIT") != SQLITE_OK)
      return write_error();
    if (auto synced = target_.sync(); !synced) return synced;
    const auto found = verify_store_file(target_.descriptor(), "the new " + target_.path());
    if (!found) return error{errc::failed, found.error().why()->what};
    if (*found != added_)
      return error{errc::failed, target_.path() + ": wrote " + std::to_string(added_) +
                                     " records but read back " + std::to_string(*found)};
    return {};
  }

 private:
  error write_error() const {
    return {errc::failed, target_.path() + ": cannot write the file: " + sqlite3_errmsg(db_.get())};
  }

  staged_file& target_;
  const sqlite_connection db_;
  std::unique_ptr<record_table> table_;
  /// `sqlite_file::sweep` takes a tombstone's version for the time of its commit.
  const std::uint64_t version_ = microseconds_now();
  std::uint64_t added_ = 0;
};

bool file_has_content(const std::string& path) {
  struct stat status {};
  return ::stat(path.c_str(), &status) == 0 && status.st_size > 0;
}

}  // namespace

result<std::unique_ptr<sqlite_reader>> sqlite_reader::open(const std::string& path) {
  if (auto complete = check_no_orphaned_wal(path); !complete) return complete.error();
  unique_fd file{::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC)};
  if (!file && errno == ENOENT) return error{errc::not_found, path + ": there is no store yet"};
  if (!file) return file_error(path, "read the file");
  struct flock whole {};
  whole.l_type = F_RDLCK;
  if (::fcntl(file.get(), F_OFD_SETLK, &whole) != 0 && (errno == EAGAIN || errno == EACCES))
    return error{errc::running, path + ": is in use by another process"};
  const std::string wal = resolve_links(path) + "-wal";
  const bool with_wal = file_has_content(path) && file_has_content(wal);
  if (with_wal && ::faccessat(AT_FDCWD, wal.c_str(), R_OK, AT_EACCESS) != 0)
    return file_error(wal, "read the file");
  std::unique_ptr<sqlite_reader> reader{new sqlite_reader{std::move(file), path}};
  if (auto connected = reader->connect(with_wal); !connected) return connected.error();
  return reader;
}

result<std::unique_ptr<sqlite_reader>> sqlite_reader::open(int descriptor,
                                                           const std::string& name) {
  unique_fd file{::fcntl(descriptor, F_DUPFD_CLOEXEC, 0)};
  if (!file) return file_error(name, "read the file");
  std::unique_ptr<sqlite_reader> reader{new sqlite_reader{std::move(file), name}};
  if (auto connected = reader->connect(false); !connected) return connected.error();
  return reader;
}

result<void> sqlite_reader::connect(bool with_wal) {
  struct stat status {};
  if (::fstat(file_.get(), &status) != 0 || !S_ISREG(status.st_mode))
    return error{errc::invalid, name_ + ": is not a regular file"};
  if (with_wal) {
    // In exclusive mode SQLite indexes the WAL in memory and creates no -shm file. A read-only
    // descriptor cannot take that lock, hence the VFS without locks.
    sqlite3* db = nullptr;
    const int code =
        sqlite3_open_v2(resolve_links(name_).c_str(), &db, SQLITE_OPEN_READONLY, "unix-none");
    db_.reset(db);
    if (code != SQLITE_OK) return error{errc::failed, name_ + ": " + sqlite3_errstr(code)};
    sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
    run_sql(db, "PRAGMA locking_mode = EXCLUSIVE");
  } else {
    auto db = open_descriptor(file_.get(), false);
    if (!db) return db.error();
    db_ = std::move(*db);
  }
  if (auto known = check_store_schema(db_.get(), name_); !known) return known;
  // SQLite pads an incomplete last page with zeros.
  const std::uint64_t bytes =
      select_number(db_.get(), "PRAGMA page_count") * select_number(db_.get(), "PRAGMA page_size");
  if (!with_wal && static_cast<std::uint64_t>(status.st_size) < bytes)
    return damaged("the file is truncated");
  id_ = select_bytes(db_.get(), "SELECT id FROM store");
  if (id_.empty()) return damaged("the store's identity is missing");
  last_number_ = select_number(db_.get(), "SELECT version FROM store");
  auto records = record_log::open(db_.get());
  if (!records) return damaged(records.error().why()->what);
  records_ = std::move(*records);
  logged_ = records_->overlay().all().begin();
  select_ = prepare_sql(db_.get(), "SELECT key, value FROM records ORDER BY key");
  if (!select_) return damaged(sqlite3_errmsg(db_.get()));
  rows_.emplace(select_.get());
  return {};
}

error sqlite_reader::damaged(const std::string& detail) const {
  return {errc::invalid, name_ + ": is damaged (" + detail + "); use an earlier backup"};
}

result<void> sqlite_reader::verify() {
  const std::string verdict = select_bytes(db_.get(), "PRAGMA integrity_check(1)");
  if (verdict == "ok") return {};
  return damaged(verdict.empty() ? "the integrity check failed"
                                 : verdict.substr(verdict.rfind('\n') + 1));
}

result<std::uint64_t> sqlite_reader::estimate_size() { return records_->count(); }

result<std::vector<piece>> sqlite_reader::next() {
  std::vector<piece> rows;
  std::size_t bytes = 0;
  while (rows_ && bytes < max_row_bytes) {
    const int code = rows_->step();
    if (code == SQLITE_DONE) {
      rows_.reset();
      break;
    }
    if (code != SQLITE_ROW) return damaged(sqlite3_errstr(code));
    std::string key = rows_->bytes(0);
    if (records_->overlay().find(key)) continue;
    rows.push_back({std::move(key), rows_->bytes(1)});
    if (rows.back().value.empty()) return damaged("a record has no value");
    bytes += sizeof(piece) + rows.back().key.size() + rows.back().value.size();
  }
  for (; bytes < max_row_bytes && logged_ != records_->overlay().all().end(); ++logged_) {
    rows.push_back({logged_->first, logged_->second.value});
    bytes += sizeof(piece) + rows.back().key.size() + rows.back().value.size();
  }
  return rows;
}

result<std::unique_ptr<snapshot_writer>> write_sqlite_snapshot(staged_file& target, bool with_log) {
  auto db = open_descriptor(target.descriptor(), true);
  if (!db) return db.error();
  auto made = std::make_unique<sqlite_writer>(target, std::move(*db));
  if (auto begun = made->begin(with_log); !begun) return begun.error();
  return std::unique_ptr<snapshot_writer>{std::move(made)};
}

result<std::uint64_t> verify_store_file(int descriptor, const std::string& name) {
  const auto reader = sqlite_reader::open(descriptor, name);
  if (!reader) return reader.error();
  if (auto sound = (*reader)->verify(); !sound) return sound.error();
  return (*reader)->estimate_size();
}

result<std::unique_ptr<staged_file>> stage_backup(const std::string& path,
                                                  const std::string& store_path) {
  struct stat status {};
  // SQLite would apply a leftover WAL or journal to the backup.
  for (const std::string& name :
       {path, path + "-wal", path + "-journal", path + orphaned_wal_suffix})
    if (::lstat(name.c_str(), &status) == 0)
      return error{errc::invalid, name + ": already exists; choose another name for the backup"};
  auto staged = staged_file::create(path);
  if (staged && ::stat(store_path.c_str(), &status) == 0) {
    status.st_mode = S_IRUSR | S_IWUSR;
    static_cast<void>((*staged)->copy_permissions(status));  // otherwise it belongs to this user
  }
  return staged;
}

}  // namespace coppice::store
