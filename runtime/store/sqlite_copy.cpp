// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite_copy_private.hpp>

#include <coppice/runtime/store/sqlite_watch_private.hpp>
#include <coppice/runtime/store/staged_file_private.hpp>

#include <utility>

namespace coppice::store {

namespace {

error page_copy_error(const sqlite_file& source, const std::string& reason) {
  return {errc::failed, source.path() + ": the backup failed: " + reason};
}

}  // namespace

result<std::unique_ptr<sqlite_copy>> sqlite_copy::start(sqlite_file& source, int target) {
  auto db = open_descriptor(target, true);
  if (!db) return db.error();
  std::unique_ptr<sqlite_copy> copy{new sqlite_copy{source, target}};
  copy->db_ = std::move(*db);
  const std::lock_guard lock{source.mutex_};
  copy->backup_ = sqlite3_backup_init(copy->db_.get(), "main", source.db_, "main");
  if (!copy->backup_) return page_copy_error(source, sqlite3_errmsg(copy->db_.get()));
  return copy;
}

sqlite_copy::~sqlite_copy() {
  if (!backup_) return;
  const std::lock_guard lock{source_.mutex_};
  sqlite3_backup_finish(backup_);
}

std::uint64_t sqlite_copy::total_pages() const {
  return backup_ ? static_cast<std::uint64_t>(sqlite3_backup_pagecount(backup_)) : 0;
}

std::uint64_t sqlite_copy::remaining_pages() const {
  return backup_ ? static_cast<std::uint64_t>(sqlite3_backup_remaining(backup_)) : 0;
}

result<bool> sqlite_copy::step() {
  // One large flush at the end would stall the store's own commits on the same disk.
  constexpr int steps_per_sync = 32;
  if (++steps_ % steps_per_sync == 0 && ::fdatasync(target_) != 0)
    return file_error(source_.path(), "sync the backup");
  if (auto more = copy_pages(); !more || *more) return more;
  if (auto done = make_standalone(); !done) return done.error();
  return false;
}

result<bool> sqlite_copy::copy_pages() {
  constexpr int pages_per_step = 256;
  const std::lock_guard lock{source_.mutex_};
  const int stepped = sqlite3_backup_step(backup_, pages_per_step);
  if (!source_.watch_->is_intact())
    return page_copy_error(source_, "the file was overwritten while the store was open");
  if (stepped == SQLITE_OK) return true;
  const int finished = sqlite3_backup_finish(std::exchange(backup_, nullptr));
  if (stepped == SQLITE_DONE && finished == SQLITE_OK) return false;
  return page_copy_error(source_, sqlite3_errstr(stepped == SQLITE_DONE ? finished : stepped));
}

/// Takes the copy out of WAL mode and gives it its own identity, so that running nodes do not
/// mistake it for the store if it is moved there.
result<void> sqlite_copy::make_standalone() {
  db_.reset();
  constexpr off_t format_versions_at = 18;  // sqlite.org/fileformat.html, 1.3.3
  if (::pwrite(target_, "\1\1", 2, format_versions_at) != 2)
    return file_error(source_.path(), "write the backup");
  const auto db = open_descriptor(target_, true);
  if (!db) return db.error();
  if (run_sql(db->get(), "UPDATE store SET id = randomblob(16), version = max(version, " +
                             std::to_string(microseconds_now()) + ")") != SQLITE_OK)
    return page_copy_error(source_, sqlite3_errmsg(db->get()));
  return {};
}

}  // namespace coppice::store
