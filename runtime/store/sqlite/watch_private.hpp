// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/sqlite/connection_private.hpp>

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>

namespace coppice::store {

/// Names a WAL that was set aside because it no longer matches the store file.
inline constexpr const char* orphaned_wal_suffix = "-wal.orphaned";

/// Fails with `invalid` while the store has an orphaned WAL.
result<void> check_no_orphaned_wal(const std::string& path);
/// Whether the store was not closed, and yet has no WAL. It may then lack acknowledged commits.
bool has_lost_wal(const std::string& path);
/// What to log before such a store is opened; empty for any other.
std::string lost_wal_warning(const std::string& path);
/// For a file that is to be copied: fails with `invalid` if its WAL is orphaned or lost.
result<void> check_has_all_commits(const std::string& path);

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
  /// False if an I/O error prevented construction. The object must then be discarded.
  bool is_ready() const noexcept;

  /// Fails with `unreachable` unless both files are readable and in place. Orphans the WAL while it
  /// does not match the file at the store's path. An I/O error changes nothing.
  result<void> check();
  /// Whether the open files are readable and hold this store's data, whatever their names are now.
  bool is_intact();

  /// The next successful read accepts the changes that this process has just made. `has_commits`
  /// tells whether anything was committed since the last checkpoint.
  void wal_written(bool has_commits);
  void main_written();
  /// After a complete checkpoint that has emptied the WAL.
  void wal_truncated();
  /// As of the last check.
  std::uint64_t wal_bytes() const noexcept;
  /// After a complete checkpoint: a main file without this counter was overwritten meanwhile.
  void expect_counter(std::uint64_t counter);
  /// After a complete checkpoint: puts an empty WAL in place of a deleted or foreign one, so that
  /// the next start uses the main file as it is.
  void replace_lost_wal() const;

 private:
  enum class location : std::uint8_t { in_place, missing, replaced, unknown };
  enum class content : std::uint8_t { intact, overwritten, unknown };
  struct placement {
    location at = location::unknown;
    sqlite3_int64 size = 0;
  };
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
    bool written = true;  ///< by this process, since `expected` was read
    bool overwritten = false;  ///< detected while this process was writing to it
  };

  static placement locate(const watched& file, const std::string& path);
  static std::string descriptor_path(const watched& file);
  std::optional<sample> read_sample(const watched& file, const placement& found) const;
  bool is_own_write(const watched& file, const sample& found) const;
  content inspect(watched& file, const placement& found);
  std::string rescue_advice() const;

  const sqlite3_int64 page_size_, counter_page_;
  watched main_, wal_;
  std::string orphan_path_;
  std::string expected_counter_;
  bool wal_has_commits_ = false, wal_was_appended_ = false;
};

}  // namespace coppice::store
