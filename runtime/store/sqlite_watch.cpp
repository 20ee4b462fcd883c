// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite_watch_private.hpp>

#include <sys/stat.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <system_error>
#include <utility>

namespace coppice::store {

sqlite_watch::sqlite_watch(sqlite3* db, const std::string& path)
    : page_size_(static_cast<sqlite3_int64>(select_number(db, "PRAGMA page_size"))),
      counter_page_(static_cast<sqlite3_int64>(
          select_number(db, "SELECT rootpage FROM sqlite_master WHERE name = 'store'"))) {
  std::error_code failed;
  main_.path = std::filesystem::absolute(path, failed);
  wal_.path = std::string{sqlite3_db_filename(db, "main")} + "-wal";
  sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, static_cast<void*>(&main_.handle));
  sqlite3_file_control(db, "main", SQLITE_FCNTL_JOURNAL_POINTER, static_cast<void*>(&wal_.handle));
  for (watched* file : {&main_, &wal_}) {
    struct stat status {};
    ::stat(file->path.c_str(), &status);
    file->device = status.st_dev;
    file->inode = status.st_ino;
    file->expected = read_sample(*file);
  }
}

sqlite_watch::location sqlite_watch::locate(const watched& file) {
  struct stat status {};
  if (::stat(file.path.c_str(), &status) != 0)
    return errno == ENOENT || errno == ENOTDIR ? location::missing : location::in_place;
  return status.st_dev == file.device && status.st_ino == file.inode ? location::in_place
                                                                     : location::replaced;
}

sqlite_watch::sample sqlite_watch::read_sample(const watched& file) const {
  constexpr int header_bytes = 100;
  sample found;
  if (!file.handle || !file.handle->pMethods) return found;
  const auto bytes_at = [&](sqlite3_int64 offset, sqlite3_int64 size) {
    std::string bytes(static_cast<std::size_t>(size), '\0');
    file.handle->pMethods->xRead(file.handle, bytes.data(), static_cast<int>(size), offset);
    return bytes;
  };
  file.handle->pMethods->xFileSize(file.handle, &found.size);
  found.header = bytes_at(0, header_bytes);
  if (&file == &main_) found.counter_page = bytes_at((counter_page_ - 1) * page_size_, page_size_);
  return found;
}

bool sqlite_watch::is_intact(const watched& file) const {
  return !file.overwritten && read_sample(file) == file.expected;
}

bool sqlite_watch::is_intact() const { return is_intact(main_) && is_intact(wal_); }

void sqlite_watch::wal_written() {
  sample found = read_sample(wal_);
  // SQLite never shrinks an open WAL. One that is truncated and then written has a hole for a
// header.
  if (found.size < wal_.expected.size ||
      (found.header.starts_with('\0') && !wal_.expected.header.starts_with('\0')))
    wal_.overwritten = true;
  wal_.expected = std::move(found);
}

void sqlite_watch::main_written() { main_.expected = read_sample(main_); }

void sqlite_watch::expect_counter(std::uint64_t counter) {
  // SQLite stores an integer in big-endian order, in no more bytes than it needs.
  std::string bytes;
  for (; counter > 0xff; counter >>= 8) bytes.insert(bytes.begin(), static_cast<char>(counter));
  if (main_.expected.counter_page.find(bytes) == std::string::npos) main_.overwritten = true;
}

result<void> sqlite_watch::check() {
  const location main_at = locate(main_), wal_at = locate(wal_);
  const bool main_intact = is_intact(main_), wal_intact = is_intact(wal_);
  if (wal_at == location::in_place && (main_at == location::replaced || !main_intact))
    static_cast<void>(std::rename(wal_.path.c_str(), (wal_.path + ".orphaned").c_str()));
  const auto lost = [](const watched& file, const char* event, const char* remedy) {
    return error{errc::unreachable,
                 file.path + " was " + event +
                     " while the store was open, so no request is acknowledged; " + remedy};
  };
  const auto event_of = [](location at) {
    return at == location::missing ? "deleted or renamed" : "replaced";
  };
  if (!main_intact || !wal_intact)
    return lost(main_intact ? wal_ : main_, "overwritten",
                "stop the nodes and run `coppice store restore`");
  if (main_at != location::in_place)
    return lost(main_, event_of(main_at),
                "move it back, or save the data with `coppice store backup` before you stop this "
                "process and then restore that backup");
  if (wal_at != location::in_place)
    return lost(wal_, event_of(wal_at), "take a backup and restart this process");
  return {};
}

}  // namespace coppice::store
