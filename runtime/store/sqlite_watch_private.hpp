// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/sqlite_connection_private.hpp>

#include <sys/types.h>

#include <cstdint>
#include <string>

namespace coppice::store {

/// SQLite keeps committing to files that were deleted or replaced, and the next start does not find
/// those commits. This class detects that with a few system calls.
///
/// It compares inode numbers, sizes and samples of the content: both headers, and the page with the
/// store's identity and counter. It ignores timestamps, which change for harmless reasons. It reads
/// through SQLite's descriptors, because closing another one would release the process's lock.
class sqlite_watch {
 public:
  /// `db` is open in WAL mode, without automatic checkpoints, and outlives this object.
  sqlite_watch(sqlite3* db, const std::string& path);

  /// Fails with `unreachable` unless both files are in place. If another file has replaced the main
  /// file, renames the WAL, which would corrupt that file when it is opened.
  result<void> check();
  /// Whether the open files still hold this store's data, whatever their names are now.
  bool is_intact() const;

  /// Accept the changes that this process has just made.
  void wal_written();
  void main_written();
  /// After a complete checkpoint: a main file without this counter was overwritten meanwhile.
  void expect_counter(std::uint64_t counter);

 private:
  enum class location : std::uint8_t { in_place, missing, replaced };
  struct sample {
    sqlite3_int64 size = 0;
    std::string header{}, counter_page{};
    bool operator==(const sample&) const = default;
  };
  struct watched {
    std::string path{};
    dev_t device = 0;
    ino_t inode = 0;
    sqlite3_file* handle = nullptr;
    sample expected{};
    bool overwritten = false;  ///< detected while this process was writing to it
  };

  static location locate(const watched& file);
  sample read_sample(const watched& file) const;
  bool is_intact(const watched& file) const;

  const sqlite3_int64 page_size_, counter_page_;
  watched main_, wal_;
};

}  // namespace coppice::store
