// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/replacement_private.hpp>

#include <coppice/runtime/store/sqlite/backup_socket_private.hpp>
#include <coppice/runtime/store/sqlite/record_log_private.hpp>
#include <coppice/runtime/store/sqlite/socket_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>
#include <coppice/runtime/store/sqlite/watch_private.hpp>

#include <array>
#include <cerrno>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <system_error>

namespace coppice::store {

namespace {

/// Files that SQLite would apply to whichever database has the name before the suffix.
constexpr const char* sidecar_suffixes[] = {"-wal", "-shm", "-journal"};

bool path_exists(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

error store_in_use(const std::string& path) {
  return {errc::running, path + " is in use: stop the cluster first, including its store process"};
}

std::string unused_dated_name(const std::string& path) {
  std::array<char, 32> suffix{};
  const std::time_t now = std::time(nullptr);
  std::tm date{};
  ::localtime_r(&now, &date);
  std::strftime(suffix.data(), suffix.size(), ".%Y-%m-%d-%H%M%S", &date);
  std::string name = path + suffix.data();
  for (int n = 2;
       path_exists(name) || path_exists(name + "-wal") || path_exists(name + orphaned_wal_suffix);
       ++n)
    name = path + suffix.data() + '.' + std::to_string(n);
  return name;
}

/// Root gives new directories to the owner of the nearest existing one or, if that is root, to the
/// owner of the backup.
result<void> make_store_directory(const std::string& directory, const std::string& backup) {
  if (::geteuid() != 0) return make_directories(directory);
  std::vector<std::string> missing;
  struct stat owner {};
  for (std::string at = directory; ::stat(at.c_str(), &owner) != 0; at = directory_of(at)) {
    if (errno != ENOENT) return file_error(at, "create the directory");
    missing.push_back(at);
  }
  if (owner.st_uid == 0 && ::stat(backup.c_str(), &owner) != 0)
    return file_error(backup, "read the file");
  if (auto made = make_directories(directory); !made) return made;
  for (const std::string& each : missing)
    if (::lchown(each.c_str(), owner.st_uid, owner.st_gid) != 0)
      return file_error(each, "set the owner");
  return {};
}

}  // namespace

result<std::unique_ptr<sqlite_replacement>> sqlite_replacement::begin(const std::string& path,
                                                                      const std::string& backup) {
  // The lock does not reveal a process whose file was deleted, or that `up` is about to restart.
  if (unique_fd{dial(backup_socket_of(path))} || unique_fd{dial(socket_of(path))})
    return store_in_use(path);
  std::unique_ptr<sqlite_replacement> made{new sqlite_replacement{resolve_links(path)}};
  const bool lost_wal = has_lost_wal(path);
  auto ready = make_store_directory(directory_of(made->path_), backup);
  if (ready) ready = check_store_permissions(path);
  if (ready) ready = made->stage();
  if (ready) ready = made->lock_old_file();
  if (!ready) return ready.error();
  // Locking has merged the WAL, which would look lost beside the socket of a crashed store.
  if (!lost_wal) ::unlink(backup_socket_of(path).c_str());
  return made;
}

result<void> sqlite_replacement::stage() {
  auto staged = staged_file::create(path_);
  if (!staged) return staged.error();
  target_ = std::move(*staged);
  struct stat model {};
  // SQLite gives a WAL the owner and mode of its database.
  if (::stat(path_.c_str(), &model) == 0 || ::stat((path_ + "-wal").c_str(), &model) == 0)
    return target_->copy_permissions(model);
  const int found = ::geteuid() == 0 ? ::stat(directory_of(path_).c_str(), &model)
                                     : ::fstat(target_->descriptor(), &model);
  if (found != 0) return file_error(path_, "determine the owner");
  model.st_mode = S_IRUSR | S_IWUSR;
  return target_->copy_permissions(model);
}

result<void> sqlite_replacement::lock_old_file() {
  struct stat status {};
  existed_ = ::stat(path_.c_str(), &status) == 0;
  if (existed_ && !S_ISREG(status.st_mode))
    return error{errc::invalid, path_ + ": is not a regular file"};
  if (status.st_size == 0) return {};  // SQLite would delete the WAL of an empty file
  sqlite3* db = nullptr;
  int code = sqlite3_open_v2(path_.c_str(), &db, SQLITE_OPEN_READWRITE, nullptr);
  sqlite_connection opened{db};
  if (code == SQLITE_OK) {
    sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
    // Leaving WAL mode merges the WAL and deletes it, so that the old store is a single file.
    code = run_sql(
        db, "PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE");
  }
  if (code == SQLITE_BUSY) return store_in_use(path_);
  if (code == SQLITE_OK) old_ = std::move(opened);
  else if (code != SQLITE_NOTADB && code != SQLITE_CORRUPT)
    return error{errc::failed, path_ + ": cannot lock the store: " + sqlite3_errstr(code) +
                                   "; correct that, or move the file away"};
  return {};
}

std::uint64_t sqlite_replacement::old_number() const {
  return old_ ? select_number(old_.get(), "SELECT version FROM store") : 0;
}

std::vector<piece> sqlite_replacement::old_records(const std::string& from,
                                                   const std::string& to) const {
  if (!old_) return {};
  const auto records = record_log::open(old_.get());
  std::vector<piece> found;
  for (look next{{}, UINT32_MAX, from, to}; records; next.from = found.back().key + '\0') {
    record page;
    if ((*records)->read(next, page) != SQLITE_DONE || page.rows.empty()) break;
    found.insert(found.end(), page.rows.begin(), page.rows.end());
  }
  return found;
}

result<void> sqlite_replacement::keep_old_files(const std::string& kept) {
  if (existed_ && ::link(path_.c_str(), kept.c_str()) != 0) {
    std::error_code failed;  // not every file system has hard links
    if (!std::filesystem::copy_file(path_, kept, failed))
      return error{errc::failed, kept + ": cannot keep the old store: " + failed.message()};
    if (auto synced = sync_path(kept); !synced) return synced;
  }
  // Only a deleted or unreadable store still has these.
  for (const char* suffix : sidecar_suffixes) {
    const std::string from = path_ + suffix, to = kept + suffix;
    if (std::rename(from.c_str(), to.c_str()) != 0 && errno != ENOENT)
      return file_error(from, "rename the file");
  }
  return sync_path(directory_of(path_));
}

result<std::string> sqlite_replacement::install() {
  if (!existed_ && path_exists(path_)) return store_in_use(path_);
  const std::string kept = unused_dated_name(path_);
  auto done = keep_old_files(kept);
  if (done) done = existed_ ? target_->replace() : target_->publish();
  // Last, so that an interrupted restore does not make an incomplete old file usable.
  if (const std::string orphan = path_ + orphaned_wal_suffix; done && path_exists(orphan)) {
    if (std::rename(orphan.c_str(), (kept + orphaned_wal_suffix).c_str()) != 0)
      done = file_error(orphan, "rename the file");
    else static_cast<void>(sync_path(directory_of(path_)));
  }
  if (done) ::unlink(backup_socket_of(path_).c_str());  // see `has_lost_wal`
  if (done) return existed_ ? kept : path_exists(kept + "-wal") ? kept + "-wal" : std::string{};
  if (!target_->is_published()) ::unlink(kept.c_str());
  else if (std::rename(kept.c_str(), path_.c_str()) != 0)
    return error{errc::failed, done.error().why()->what + "; the old store is now " + kept};
  for (const char* suffix : sidecar_suffixes)
    static_cast<void>(std::rename((kept + suffix).c_str(), (path_ + suffix).c_str()));
  return done.error();
}

}  // namespace coppice::store
