// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/copy_private.hpp>

#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/store/sqlite/record_log_private.hpp>
#include <coppice/runtime/store/sqlite/watch_private.hpp>

#include <cerrno>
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
  buffer_writes(copy->db_.get(), copy->buffer_);
  const std::lock_guard lock{source.mutex_};
  copy->backup_ = sqlite3_backup_init(copy->db_.get(), "main", source.db_, "main");
  if (!copy->backup_) return page_copy_error(source, sqlite3_errmsg(copy->db_.get()));
  ++source.running_copies_;
  return copy;
}

sqlite_copy::~sqlite_copy() {
  if (!backup_) return;
  const std::lock_guard lock{source_.mutex_};
  --source_.running_copies_;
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
  auto more = copy_pages();
  if (!more) return more;
  if (auto flushed = flush_pages(); !flushed) return flushed.error();
  if (*more) return true;
  if (auto done = make_standalone(); !done) return done.error();
  return false;
}

result<bool> sqlite_copy::copy_pages() {
  constexpr int pages_per_step = 256;
  const std::lock_guard lock{source_.mutex_};
  const int stepped = sqlite3_backup_step(backup_, pages_per_step);
  if (!source_.watch_->is_intact())
    return page_copy_error(source_,
                           "the file is unreadable, or was overwritten while the store was open");
  if (buffer_.overflowed)
    return page_copy_error(
        source_, "the destination is too slow for the rate of changes; back up to a faster disk");
  if (stepped == SQLITE_OK) return true;
  --source_.running_copies_;
  const int finished = sqlite3_backup_finish(std::exchange(backup_, nullptr));
  if (stepped == SQLITE_DONE && finished == SQLITE_OK) return false;
  return page_copy_error(source_, sqlite3_errstr(stepped == SQLITE_DONE ? finished : stepped));
}

result<void> sqlite_copy::flush_pages() {
  std::unique_lock lock{source_.mutex_};
  const auto pages = std::exchange(buffer_.pages, {});
  lock.unlock();
  for (const auto& [offset, page] : pages)
    for (std::size_t done = 0; done < page.size();) {
      const ssize_t wrote = ::pwrite(target_, page.data() + done, page.size() - done,
                                     offset + static_cast<off_t>(done));
      if (wrote > 0) done += static_cast<std::size_t>(wrote);
      else if (wrote == 0 || errno == ENOSPC || errno == EDQUOT)
        return page_copy_error(source_, sqlite3_errstr(SQLITE_FULL));
      else if (errno != EINTR) return file_error(source_.path(), "write the backup");
    }
  return {};
}

/// Takes the copy out of WAL mode, folds its log, and gives it its own identity, so that running
/// nodes do not mistake it for the store if it is moved there.
result<void> sqlite_copy::make_standalone() {
  db_.reset();
  constexpr off_t format_versions_at = 18;  // sqlite.org/fileformat.html, 1.3.3
  if (::ftruncate(target_, buffer_.file_size) != 0 ||
      ::pwrite(target_, "\1\1", 2, format_versions_at) != 2)
    return file_error(source_.path(), "write the backup");
  const auto db = open_descriptor(target_, true);
  if (!db) return db.error();
  if (auto folded = change_store_format(db->get(), sqlite_file::format_without_log); !folded)
    return page_copy_error(source_, folded.error().why()->what);
  if (run_sql(db->get(), "UPDATE store SET id = randomblob(16), version = max(version, " +
                             std::to_string(microseconds_now()) + ")") != SQLITE_OK)
    return page_copy_error(source_, sqlite3_errmsg(db->get()));
  return {};
}

}  // namespace coppice::store
