// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/watch_private.hpp>

#include <coppice/runtime/store/sqlite/backup_socket_private.hpp>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <system_error>
#include <utility>

namespace coppice::store {

namespace {

constexpr int header_bytes = 100;
constexpr const char* lost_wal_text =
    " was not closed and its WAL is missing, so it may lack acknowledged changes";

bool rename_wal(const std::string& from, const std::string& to) {
  if (std::rename(from.c_str(), to.c_str()) != 0) return false;
  static_cast<void>(sync_path(directory_of(to)));
  return true;
}

}  // namespace

result<void> check_no_orphaned_wal(const std::string& path) {
  const std::string file = resolve_links(path), orphan = file + orphaned_wal_suffix;
  if (::access(orphan.c_str(), F_OK) != 0) return {};
  return error{errc::invalid,
               path +
                   ": may lack acknowledged changes, because it or its WAL was replaced or "
                   "overwritten while in use. Stop all nodes. Then either run `coppice store "
                   "restore` with a backup; or put the original file back and rename " +
                   orphan + " to " + file + "-wal; or delete " + orphan + " to accept the loss"};
}

bool has_lost_wal(const std::string& path) {
  // A store creates its backup socket after its WAL, and removes it before.
  return ::access((resolve_links(path) + "-wal").c_str(), F_OK) != 0 && errno == ENOENT &&
         ::access(backup_socket_of(path).c_str(), F_OK) == 0 && ::access(path.c_str(), F_OK) == 0;
}

std::string lost_wal_warning(const std::string& path) {
  if (!has_lost_wal(path)) return {};
  return path + lost_wal_text +
         "; stop all nodes, restore a backup if needed, and start them again";
}

result<void> check_has_all_commits(const std::string& path) {
  if (auto complete = check_no_orphaned_wal(path); !complete || !has_lost_wal(path))
    return complete;
  return error{errc::invalid, path + lost_wal_text + ". Put " + resolve_links(path) +
                                  "-wal back, or delete " + backup_socket_of(path) +
                                  " to accept the loss"};
}

sqlite_watch::sqlite_watch(sqlite3* db, const std::string& path)
    : page_size_(static_cast<sqlite3_int64>(select_number(db, "PRAGMA page_size"))),
      counter_page_(static_cast<sqlite3_int64>(
          select_number(db, "SELECT rootpage FROM sqlite_master WHERE name = 'store'"))) {
  std::error_code failed;
  main_.path = std::filesystem::absolute(path, failed);
  wal_.path = std::string{sqlite3_db_filename(db, "main")} + "-wal";
  orphan_path_ = std::string{sqlite3_db_filename(db, "main")} + orphaned_wal_suffix;
  sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, static_cast<void*>(&main_.handle));
  sqlite3_file_control(db, "main", SQLITE_FCNTL_JOURNAL_POINTER, static_cast<void*>(&wal_.handle));
  for (watched* file : {&main_, &wal_}) {
    struct stat status {};
    if (page_size_ == 0 || counter_page_ == 0 || ::stat(file->path.c_str(), &status) != 0) return;
    file->device = status.st_dev;
    file->inode = status.st_ino;
    auto first = read_sample(*file, {});
    if (!first) return;
    file->expected = std::move(*first);
    file->written = false;
  }
}

bool sqlite_watch::is_ready() const noexcept { return !main_.written && !wal_.written; }

sqlite_watch::placement sqlite_watch::locate(const watched& file, const std::string& path) {
  // Unlike `stat`, this reads no timestamps. Since Linux 6.13, reading them makes the next write
  // update the inode, and the following sync may then write it too.
  struct statx status {};
  if (::statx(AT_FDCWD, path.c_str(), 0, STATX_INO | STATX_SIZE, &status) != 0)
    return {errno == ENOENT || errno == ENOTDIR ? location::missing : location::unknown};
  const bool same = makedev(status.stx_dev_major, status.stx_dev_minor) == file.device &&
                    status.stx_ino == file.inode;
  return {same ? location::in_place : location::replaced,
          static_cast<sqlite3_int64>(status.stx_size)};
}

std::optional<sqlite_watch::sample> sqlite_watch::read_sample(const watched& file,
                                                              const placement& found) const {
  if (!file.handle || !file.handle->pMethods) return sample{};
  const sqlite3_io_methods& io = *file.handle->pMethods;
  const auto read = [&](std::string& into, sqlite3_int64 offset, sqlite3_int64 size) {
    into.resize(static_cast<std::size_t>(size));
    const int code = io.xRead(file.handle, into.data(), static_cast<int>(size), offset);
    return code == SQLITE_OK || code == SQLITE_IOERR_SHORT_READ;
  };
  sample now{found.size};
  if (found.at != location::in_place && io.xFileSize(file.handle, &now.size) != SQLITE_OK)
    return std::nullopt;
  if (!read(now.header, 0, header_bytes)) return std::nullopt;
  if (&file == &main_ && !read(now.counter_page, (counter_page_ - 1) * page_size_, page_size_))
    return std::nullopt;
  return now;
}

bool sqlite_watch::is_own_write(const watched& file, const sample& found) const {
  if (&file == &main_) return found.counter_page.find(expected_counter_) != std::string::npos;
  if (found.size < file.expected.size) return false;  // only `wal_truncated` shrinks it
  if (wal_was_appended_) return found.header == file.expected.header;
  // A WAL that is truncated and then written has a hole for a header.
  return !found.header.starts_with('\0') || file.expected.header.starts_with('\0');
}

sqlite_watch::content sqlite_watch::inspect(watched& file, const placement& found) {
  const auto now = read_sample(file, found);
  if (!now) return content::unknown;
  if (std::exchange(file.written, false)) {
    if (!is_own_write(file, *now)) file.overwritten = true;
    file.expected = *now;
  }
  return !file.overwritten && *now == file.expected ? content::intact : content::overwritten;
}

bool sqlite_watch::is_intact() {
  return inspect(main_, {}) == content::intact && inspect(wal_, {}) == content::intact;
}

void sqlite_watch::wal_written(bool has_commits) {
  wal_.written = true;
  wal_was_appended_ = std::exchange(wal_has_commits_, has_commits);
}

void sqlite_watch::main_written() {
  main_.written = true;
  wal_has_commits_ = false;
  expected_counter_.clear();
}

void sqlite_watch::wal_truncated() { wal_.expected = {0, std::string(header_bytes, '\0')}; }

std::uint64_t sqlite_watch::wal_bytes() const noexcept {
  return static_cast<std::uint64_t>(wal_.expected.size);
}

void sqlite_watch::expect_counter(std::uint64_t counter) {
  // SQLite stores an integer in big-endian order, in no more bytes than it needs.
  for (; counter > 0xff; counter >>= 8)
    expected_counter_.insert(expected_counter_.begin(), static_cast<char>(counter));
}

void sqlite_watch::replace_lost_wal() const {
  if (locate(main_, main_.path).at != location::in_place) return;
  const placement wal = locate(wal_, wal_.path);
  if (wal.at == location::missing || (wal.at == location::replaced && wal.size > 0 &&
                                      rename_wal(wal_.path, wal_.path + ".ignored"))) {
    const unique_fd empty{::open(wal_.path.c_str(), O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600)};
  }
}

/// The name under which other processes can read the file after it was deleted.
std::string sqlite_watch::descriptor_path(const watched& file) {
  const std::string directory = "/proc/" + std::to_string(::getpid()) + "/fd";
  std::error_code failed;
  for (std::filesystem::directory_iterator each{directory, failed}, end; each != end;
       each.increment(failed))
    if (locate(file, each->path()).at == location::in_place) return each->path();
  return directory + "/N";
}

std::string sqlite_watch::rescue_advice() const {
  const std::string command = ::access(backup_socket_of(main_.path).c_str(), F_OK) == 0
                                  ? "coppice store backup rescued.db"
                                  : "cp " + descriptor_path(main_) + " rescued.db && cp " +
                                        descriptor_path(wal_) + " rescued.db-wal";
  return "move it back, or save the data with `" + command +
         "` before you stop this process and then run `coppice store restore rescued.db`";
}

result<void> sqlite_watch::check() {
  const auto lost = [](const watched& file, const char* event, const std::string& remedy) {
    return error{errc::unreachable,
                 file.path + " was " + event +
                     " while the store was open, so no request is acknowledged; " + remedy};
  };
  const placement main = locate(main_, main_.path), wal = locate(wal_, wal_.path);
  const content in_main = inspect(main_, main), in_wal = inspect(wal_, wal);
  const bool overwritten = in_main == content::overwritten || in_wal == content::overwritten;
  if (wal.at == location::in_place && (overwritten || main.at == location::replaced))
    rename_wal(wal_.path, orphan_path_);
  if (overwritten)
    return lost(in_main == content::overwritten ? main_ : wal_, "overwritten",
                "stop the nodes and run `coppice store restore`");
  const bool main_unknown = main.at == location::unknown || in_main == content::unknown;
  if (main_unknown || wal.at == location::unknown || in_wal == content::unknown)
    return lost(
        main_unknown ? main_ : wal_, "unreadable",
        "the store keeps trying; check the disk for I/O errors, and the directory's permissions");
  if (main.at != location::in_place)
    return lost(main_, main.at == location::missing ? "deleted or renamed" : "replaced",
                rescue_advice());
  if (wal.at == location::in_place) return {};
  if (locate(wal_, orphan_path_).at == location::in_place && rename_wal(orphan_path_, wal_.path))
    return {};
  return lost(wal_, "deleted or replaced", "take a backup and restart this process");
}

}  // namespace coppice::store
