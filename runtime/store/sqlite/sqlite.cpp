// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>
#include <coppice/runtime/store/sqlite/backup_socket_private.hpp>
#include <coppice/runtime/store/sqlite/connection_private.hpp>
#include <coppice/runtime/store/sqlite/keep_alive_private.hpp>
#include <coppice/runtime/store/sqlite/migration_private.hpp>
#include <coppice/runtime/store/sqlite/record_log_private.hpp>
#include <coppice/runtime/store/sqlite/socket_private.hpp>
#include <coppice/runtime/store/sqlite/watch_private.hpp>

#include <algorithm>
#include <cerrno>
#include <string_view>
#include <utility>

namespace coppice::store {

namespace {

/// SQLite's default for automatic checkpoints.
constexpr int checkpoint_frames = 1'000;
/// Requests start with a check of the files at most this often. Every write ends with one.
constexpr std::chrono::milliseconds read_check_interval{10};

/// The file's counter is kept this far ahead of the issued versions, so that most commits need not
/// write it.
constexpr std::uint64_t ahead = 1'000'000;

constexpr const char* full_disk =
    "the disk is full: free some space; existing data can still be read";
constexpr const char* other_file =
    "choose another file, with --data for a program or `file` in [store] for a cluster";

/// SQLite reports an exhausted quota as an I/O error, and keeps its cause with the WAL file.
bool is_out_of_space(sqlite3* db, int code) {
  if (code != SQLITE_IOERR || sqlite3_extended_errcode(db) != SQLITE_IOERR_WRITE)
    return code == SQLITE_FULL;
  sqlite3_file* wal = nullptr;
  int cause = 0;
  sqlite3_file_control(db, "main", SQLITE_FCNTL_JOURNAL_POINTER, static_cast<void*>(&wal));
  if (wal && wal->pMethods) wal->pMethods->xFileControl(wal, SQLITE_FCNTL_LAST_ERRNO, &cause);
  return cause == EDQUOT || cause == EFBIG;
}

}  // namespace

result<std::unique_ptr<sqlite_file>> sqlite_file::open(const std::string& path,
                                                       std::chrono::milliseconds wait,
                                                       const std::string& id,
                                                       const open_observer& observer,
                                                       const log_limits& limits) {
  const std::jthread keep_alive = keep_alive_while_opening(path, observer.keep_alive);
  std::unique_ptr<sqlite_file> file{new sqlite_file{path, limits}};
  if (auto ready = file->prepare(wait, id.empty(), observer); !ready) return ready.error();
  if (!id.empty() && file->id_ != id)
    return file->wrong(errc::invalid, "was replaced by a different store");
  return file;
}

sqlite_file::sqlite_file(std::string path, const log_limits& limits) noexcept
    : path_(std::move(path)), log_limits_(limits) {}

sqlite_file::~sqlite_file() {
  backups_.reset();
  // Closing normally writes to the file and deletes the WAL, which may now be another store's.
  if (watch_ && !verify_files()) {
    sqlite3_db_config(db_, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
  } else if (records_ && last_ != first_) {
    sqlite_query{count_}.with(std::max(last_, uptime_number())).step();
    end_maintenance(run("BEGIN") == SQLITE_OK &&
                    records_->prepare_commit(record_log::folding::all) == SQLITE_DONE);
  }
  records_.reset();
  for (sqlite3_stmt* each : {count_, free_pages_}) sqlite3_finalize(each);
  sqlite3_close(db_);
}

int sqlite_file::run(const char* sql) noexcept {
  return sqlite3_exec(db_, sql, nullptr, nullptr, nullptr);
}

error sqlite_file::wrong(errc code, const std::string& what) const {
  return error{code, path_ + ": " + what};
}

result<void> sqlite_file::open_and_lock(std::chrono::milliseconds wait, bool may_make) {
  if (auto allowed = check_store_permissions(path_); !allowed)
    return wrong(errc::invalid, "cannot be opened as a store: " + allowed.error().why()->what);
  if (auto complete = check_no_orphaned_wal(path_); !complete) return complete;
  if (auto alone = check_no_members_beside(path_); !alone) return alone;
  // SQLite would use the umask, and gives the WAL this file's mode. It reports any failure.
  if (may_make) ::mknod(resolve_links(path_).c_str(), S_IFREG | S_IRUSR | S_IWUSR, 0);
  if (sqlite3_open_v2(
          path_.c_str(), &db_,
          SQLITE_OPEN_READWRITE | (may_make ? SQLITE_OPEN_CREATE : 0) | SQLITE_OPEN_NOMUTEX,
          nullptr) != SQLITE_OK)
    return wrong(errc::invalid, std::string{"cannot be opened as a store: "} + sqlite3_errmsg(db_) +
                                    "; " + other_file);
  sqlite3_busy_timeout(db_, static_cast<int>(wait.count()));
  // The lock is held from the first transaction until the process exits, for whatever reason.
  run("PRAGMA locking_mode = EXCLUSIVE");
  if (struct stat status{}; may_make && ::stat(path_.c_str(), &status) == 0 && status.st_size == 0)
    enable_shrinking(db_);  // the migration makes up for a failure
  const int locked = run("BEGIN EXCLUSIVE");
  if (locked == SQLITE_BUSY)
    return wrong(errc::running,
                 "is in use by another process: stop that one, or " + std::string{other_file});
  if (locked == SQLITE_NOTADB || locked == SQLITE_CORRUPT)
    return wrong(errc::invalid,
                 "is damaged or is not a store: " + std::string{sqlite3_errmsg(db_)} +
                     ". It was not changed; use `coppice store restore`");
  if (locked != SQLITE_OK)
    return wrong(locked == SQLITE_FULL || locked == SQLITE_IOERR ? errc::failed : errc::invalid,
                 "cannot be used as a store: " + std::string{sqlite3_errmsg(db_)});
  return check_not_replaced();
}

result<void> sqlite_file::check_not_replaced() {
  int moved = 0;
  sqlite3_file_control(db_, "main", SQLITE_FCNTL_HAS_MOVED, &moved);
  if (moved) return wrong(errc::failed, "was replaced while this process waited for it; try again");
  return {};
}

result<void> sqlite_file::prepare(std::chrono::milliseconds wait, bool may_make,
                                  const open_observer& observer) {
  const bool lost_wal = has_lost_wal(path_);
  if (auto locked = open_and_lock(wait, may_make); !locked) return locked;
  if (auto made = make_or_check(may_make); !made) {
    run("ROLLBACK");
    return made;
  }
  // Running nodes have seen the lost commits. A new identity makes them refuse this file.
  if (lost_wal && run("UPDATE store SET id = randomblob(16)") != SQLITE_OK)
    return wrong(errc::limit, "cannot be written: " + std::string{sqlite3_errmsg(db_)});
  // A commit is synced before it is acknowledged.
  if (run("COMMIT") != SQLITE_OK || run("PRAGMA journal_mode = WAL") != SQLITE_OK ||
      run("PRAGMA synchronous = FULL") != SQLITE_OK)
    return wrong(errc::limit, "cannot be written: " + std::string{sqlite3_errmsg(db_)});
  // After a clean close, the socket of an earlier crash would look like a lost WAL.
  if (const std::string socket = backup_socket_of(path_); !unique_fd{dial(socket)})
    ::unlink(socket.c_str());
  // Debian's SQLite would write zeros to every freed page, which doubles the cost of a queue block.
  run("PRAGMA secure_delete = FAST");
  run("PRAGMA cache_size = -16384; PRAGMA temp_store = MEMORY");
  if (may_make) migrate_store(db_, path_, observer.log);
  if (auto in_place = check_not_replaced(); !in_place) return in_place;
  if (auto prepared = prepare_statements(); !prepared) return prepared;
  page_bytes_ = select_number(db_, "PRAGMA page_size");
  reserved_ = select_number(db_, "SELECT version FROM store");
  first_ = last_ = std::max(reserved_, microseconds_now());
  anchor_uptime();
  create_tombstone_index(db_);
  id_ = select_bytes(db_, "SELECT id FROM store");
  // This replaces automatic checkpoints, so the main file changes only in `checkpoint`.
  sqlite3_wal_hook(
      db_,
      [](void* count, sqlite3*, const char*, int frames) {
        *static_cast<int*>(count) = frames;
        return SQLITE_OK;
      },
      &wal_frames_);
  // From now on, a moved symbolic link must not lead the watch, backups or a reopening elsewhere.
  path_ = sqlite3_db_filename(db_, "main");
  auto watch = std::make_unique<sqlite_watch>(db_, path_);
  if (id_.empty() || !watch->is_ready())
    return wrong(errc::failed, "could not be read; check the disk for I/O errors");
  watch_ = std::move(watch);
  return {};
}

result<void> sqlite_file::prepare_statements() {
  const auto prepared = [this](const char* sql, sqlite3_stmt*& into) {
    return sqlite3_prepare_v3(db_, sql, -1, SQLITE_PREPARE_PERSISTENT, &into, nullptr) == SQLITE_OK;
  };
  auto records = record_log::open(db_, log_limits_);
  if (!records) return wrong(records.error().code(), "is damaged: " + records.error().why()->what);
  records_ = std::move(*records);
  if (!prepared("UPDATE store SET version = ?", count_) ||
      (can_shrink(db_) && !prepared("PRAGMA freelist_count", free_pages_)))
    return wrong(errc::invalid, "is damaged: " + std::string{sqlite3_errmsg(db_)});
  return {};
}

result<void> sqlite_file::make_or_check(bool may_make) {
  const auto known = check_store_schema(db_, path_);
  if (known) return {};
  if (known.error().code() != errc::not_found || !may_make)
    return error{errc::invalid, known.error().why()->what};
  // Only format 1 is migrated to a layout that can shrink.
  if (create_store_schema(db_) != SQLITE_OK ||
      (can_shrink(db_) && create_store_log(db_) != SQLITE_OK))
    return wrong(errc::limit, "cannot be written: " + std::string{sqlite3_errmsg(db_)});
  return {};
}

result<void> sqlite_file::check() {
  const std::lock_guard lock{mutex_};
  return verify_files_if_due();
}

result<void> sqlite_file::verify_files_if_due() {
  if (std::chrono::steady_clock::now() < verified_until_) return {};
  return verify_files();
}

result<void> sqlite_file::verify_files() {
  auto in_place = watch_->check();
  verified_until_ = {};
  if (in_place) verified_until_ = std::chrono::steady_clock::now() + read_check_interval;
  // A main file that was renamed, or has lost its WAL, then holds every commit.
  else if (watch_->is_intact() && checkpoint() && watch_->is_intact()) watch_->replace_lost_wal();
  return in_place;
}

/// Follows every write, whether it succeeded or not, and precedes its acknowledgement.
result<void> sqlite_file::finish_write() {
  watch_->wal_written(wal_frames_ > 0);
  if (auto in_place = verify_files(); !in_place || wal_frames_ < checkpoint_frames) return in_place;
  return mark_and_checkpoint(false);
}

result<void> sqlite_file::mark_and_checkpoint(bool truncate_wal) {
  // A new counter distinguishes the main file from all earlier copies of it.
  if (sqlite_query{count_}.with(reserved_ + 1).step() == SQLITE_DONE) ++reserved_;
  watch_->wal_written(wal_frames_ > 0);
  if (watch_->is_intact() && checkpoint(truncate_wal)) watch_->expect_counter(reserved_);
  return verify_files();
}

bool sqlite_file::checkpoint(bool truncate_wal) {
  const int mode = truncate_wal ? SQLITE_CHECKPOINT_TRUNCATE : SQLITE_CHECKPOINT_PASSIVE;
  const bool complete = sqlite3_wal_checkpoint_v2(db_, "main", mode, nullptr, nullptr) == SQLITE_OK;
  if (complete && truncate_wal) watch_->wal_truncated();
  if (complete) wal_frames_ = 0;
  watch_->main_written();
  return complete;
}

/// Nodes derive request ids from numbers and rely on their rising with time, also while the wall
/// clock is behind the counter. At half speed, the wall clock eventually catches up.
std::uint64_t sqlite_file::uptime_number() const {
  const auto uptime = std::chrono::steady_clock::now() - anchored_at_;
  return anchor_ + static_cast<std::uint64_t>(uptime / std::chrono::microseconds{2});
}

/// Numbers rise with time from here, even if the wall clock has run ahead and is then corrected.
void sqlite_file::anchor_uptime() {
  anchor_ = last_;
  anchored_at_ = std::chrono::steady_clock::now();
}

std::uint64_t sqlite_file::write_one(const change& c, int& code) {
  const std::uint64_t version = write_record(c, code);
  if (version == 0 || c.confirms) return version;
  for (const piece& p : c.pieces)
    if (const int got = records_->put(p.key, version, p.value); got != SQLITE_DONE)
      return code = got, 0;
  return version;
}

std::uint64_t sqlite_file::write_record(const change& c, int& code) {
  // `sweep` reads a tombstone's version as the time of its commit, but the counter falls behind the
  // clock while the file is open.
  const std::uint64_t version =
      std::max(last_ + 1, is_tombstone(c.key, c.value) ? microseconds_now() : 0);
  if (std::uint64_t found = 0; c.confirms) {
    if (const int got = records_->read_version(c.key, found); got != SQLITE_DONE) code = got;
    return found == c.seen ? 1 : 0;
  }
  const auto done = records_->replace(c.key, version, c.value, c.seen);
  if (done.code != SQLITE_DONE) return code = done.code, 0;
  return done.applied ? last_ = version : 0;
}

result<std::vector<written>> sqlite_file::write(std::span<const change> all) {
  const std::lock_guard lock{mutex_};
  const bool writes =
      std::any_of(all.begin(), all.end(), [](const change& c) { return !c.confirms; });
  if (auto in_place = verify_files_if_due(); !in_place) return in_place.error();
  // Each rollback would make SQLite restart the backup at its first page.
  if (writes && disk_full_ && running_copies_ > 0) return wrong(errc::limit, full_disk);
  auto done = commit(all, writes);
  if (writes) disk_full_ = !done && done.error().code() == errc::limit;
  if (writes)
    if (auto in_place = finish_write(); !in_place) return in_place.error();
  return done;
}

result<std::vector<written>> sqlite_file::commit(std::span<const change> all, bool writes) {
  const std::uint64_t before = last_;
  std::vector<written> done;
  done.reserve(all.size());
  int code = writes ? run("BEGIN") : SQLITE_OK;
  for (const change& c : all) done.push_back({code == SQLITE_OK ? write_one(c, code) : 0});
  const std::uint64_t reserved = writes && last_ > reserved_ ? last_ + ahead : reserved_;
  if (code == SQLITE_OK && reserved != reserved_)
    if (const int got = sqlite_query{count_}.with(reserved).step(); got != SQLITE_DONE) code = got;
  // On a full disk, the batch alone may fit.
  const auto folding = disk_full_ ? record_log::folding::none : record_log::folding::slice;
  if (code == SQLITE_OK && writes && (code = records_->prepare_commit(folding)) == SQLITE_DONE)
    code = run("COMMIT");
  records_->end_transaction(code == SQLITE_OK);
  if (code == SQLITE_OK) {
    reserved_ = reserved;
    return done;
  }
  const std::string why = sqlite3_errmsg(db_);
  const bool is_full = is_out_of_space(db_, code);
  last_ = before;
  const bool undone = sqlite3_get_autocommit(db_) || run("ROLLBACK") == SQLITE_OK;
  if (is_full && undone) return wrong(errc::limit, full_disk);
  if (code == SQLITE_TOOBIG && undone)
    return wrong(errc::invalid, "a record is too large for SQLite: " + why);
  return wrong(errc::failed, "could not be written: " + why);
}

result<std::uint64_t> sqlite_file::take_number() {
  const std::lock_guard lock{mutex_};
  if (auto in_place = verify_files(); !in_place) return in_place.error();
  const std::uint64_t next = std::max({last_ + 1, microseconds_now(), uptime_number()});
  if (next > reserved_) {
    const int got = sqlite_query{count_}.with(next + ahead).step();
    if (got == SQLITE_DONE) reserved_ = next + ahead;
    const bool is_full = is_out_of_space(db_, got);
    if (auto in_place = finish_write(); !in_place) return in_place.error();
    // On a full disk reads must keep working, and the clock keeps the number unique.
    if (got != SQLITE_DONE && !is_full)
      return wrong(errc::failed, "could not be written: " + std::string{sqlite3_errstr(got)});
  }
  last_ = next;
  anchor_uptime();
  return next;
}

result<std::uint64_t> sqlite_file::next_version() {
  const std::lock_guard lock{mutex_};
  return last_ + 1;
}

bool sqlite_file::sweep(std::uint64_t below, std::uint32_t most) {
  const std::lock_guard lock{mutex_};
  if (!verify_files()) return false;
  constexpr std::uint64_t day = 86'400'000'000;
  below = std::min(below, std::max(microseconds_now(), day) - day);
  const bool is_committed = end_maintenance(
      run("BEGIN") == SQLITE_OK && records_->delete_tombstones(below, most) == SQLITE_DONE &&
      records_->prepare_commit(record_log::folding::none) == SQLITE_DONE);
  return finish_write() && is_committed && most == 0;
}

/// Ends a transaction whose failure only postpones its work. Returns whether it was committed.
bool sqlite_file::end_maintenance(bool is_prepared) {
  const bool is_committed = is_prepared && run("COMMIT") == SQLITE_OK;
  records_->end_transaction(is_committed);
  if (!sqlite3_get_autocommit(db_)) run("ROLLBACK");
  return is_committed;
}

bool sqlite_file::shrink() {
  const std::lock_guard lock{mutex_};
  // A backup would have to copy every page that moves, and restart after a rollback.
  if (running_copies_ > 0) return false;
  const auto began = shrink_policy::clock::now();
  const std::uint64_t unused = free_bytes();
  if (const auto step = shrinking_.next(unused, began)) {
    const std::uint64_t used = select_number(db_, "PRAGMA page_count") * page_bytes_ - unused;
    const auto release = [&] {
      const bool committed = shrinking_.take_rebuild(unused, used, began)
                                 ? run("VACUUM") == SQLITE_OK
                                 : release_pages(*step);
      watch_->wal_written(wal_frames_ > 0);
      return verify_files() && committed;
    };
    // Only a checkpoint truncates the main file.
    if (verify_files() && release() && mark_and_checkpoint(false))
      shrinking_.finished(free_bytes(), began, shrink_policy::clock::now());
    else shrinking_.failed(shrink_policy::clock::now());
  } else if (!shrinking_.is_shrinking() &&
             shrinking_.take_wal_truncation(watch_->wal_bytes(), began) && verify_files()) {
    static_cast<void>(mark_and_checkpoint(true));  // the next request reports a missing file
  }
  return shrinking_.is_shrinking();
}

std::uint64_t sqlite_file::free_bytes() {
  if (!free_pages_) return 0;
  sqlite_query pages{free_pages_};
  return pages.step() == SQLITE_ROW ? pages.number(0) * page_bytes_ : 0;
}

/// Moves the last pages of the file into free ones, in a transaction of its own.
bool sqlite_file::release_pages(const shrink_policy::step& step) {
  const auto began = shrink_policy::clock::now();
  sqlite_statement vacuum = prepare_sql(db_, "PRAGMA incremental_vacuum");
  if (!vacuum || run("BEGIN") != SQLITE_OK) return false;
  int code = SQLITE_ROW;  // one row for each page
  for (std::uint64_t bytes = 0;
       code == SQLITE_ROW && !step.is_complete(bytes, shrink_policy::clock::now() - began);
       bytes += page_bytes_)
    code = sqlite3_step(vacuum.get());
  vacuum.reset();
  const bool committed = (code == SQLITE_ROW || code == SQLITE_DONE) && run("COMMIT") == SQLITE_OK;
  if (!sqlite3_get_autocommit(db_)) run("ROLLBACK");
  return committed;
}

result<void> sqlite_file::serve_backups() {
  if (backups_) return {};
  auto started = backup_listener::start(*this);
  if (!started)
    return wrong(started.error().code(),
                 "cannot be backed up while this process runs: " + started.error().why()->what);
  backups_ = std::move(*started);
  return {};
}

result<record> sqlite_file::read(const look& l) {
  const std::lock_guard lock{mutex_};
  if (auto in_place = verify_files_if_due(); !in_place) return in_place.error();
  if (record found; records_->read(l, found) == SQLITE_DONE) return found;
  return wrong(errc::failed, "could not be read: " + std::string{sqlite3_errmsg(db_)});
}

/// Callers that are answered together are woken once, and their commits then share a flush.
result<std::vector<record>> sqlite_file::read_together(std::span<const look> all) {
  constexpr std::size_t max_reads = 64;
  std::vector<record> found;
  std::size_t bytes = 0;
  for (const look& l : all.first(std::min(all.size(), max_reads))) {
    auto one = read(l);
    if (!one && found.empty()) return one.error();
    if (!one) break;  // the next call begins with it
    bytes += one->value.size();
    for (const piece& row : one->rows) bytes += row.key.size() + row.value.size();
    found.push_back(std::move(*one));
    if (bytes >= max_row_bytes) break;
  }
  return found;
}

void limit_page_caches(std::uint64_t bytes) {
  constexpr std::uint64_t store_cache_bytes = std::uint64_t{16} << 20;
  if (bytes < store_cache_bytes && sqlite3_soft_heap_limit64(-1) == 0)
    sqlite3_soft_heap_limit64(static_cast<sqlite3_int64>(bytes));
}

}  // namespace coppice::store
