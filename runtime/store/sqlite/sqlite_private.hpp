// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/database_private.hpp>
#include <coppice/runtime/store/sqlite/log_limits_private.hpp>
#include <coppice/runtime/store/sqlite/shrink_policy_private.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

struct sqlite3;
struct sqlite3_stmt;

namespace coppice::store {

class backup_listener;
class record_log;
class sqlite_watch;

/// Follows the opening of a store file, which takes long if the file must be migrated.
struct open_observer {
  std::function<void(bool warning, const std::string&)> log = [](bool, const std::string&) {};
  /// Called on another thread, see `keep_alive_while_opening`.
  std::function<void()> keep_alive{};
};

/// Makes SQLite reuse cached pages instead of growing beyond `bytes`. It applies to the whole
/// process, so it does nothing if the program has set a limit, or if a store's cache fits.
void limit_page_caches(std::uint64_t bytes);

/// A store in an SQLite file, locked against other processes while it is open.
///
/// While the file or its WAL is deleted, renamed or replaced, every request fails with
/// `unreachable`. The caller should then keep this object: it resumes if the file is moved back,
/// and its open descriptors can still be backed up.
///
/// The file's `application_id` marks it as a store, and `user_version` is its format. Format 1 has
/// two tables: `records` with `key`, `version` and `value`, and `store` with one row, the store's
/// random `id` and a `version` that no commit has exceeded. It has two layouts; see
/// `record_table`. Format 2 adds a `record_log`. Opening a file migrates it; see `migrate_store`.
/// Releases 0.5 to 0.8 have added a table `epoch`, which is ignored.
///
/// Each time the file is opened, versions restart from the microseconds since 1970. A restored
/// backup therefore reuses no version of the file that it replaces.
class sqlite_file : public database {
 public:
  /// That of a store, and that of a backup.
  static constexpr int format = 2, format_without_log = 1;

  /// Waits up to the given time for another process to release the file. Creates a missing file;
  /// but if `id` is given, the file must be the store with that identity, and is not migrated.
  static result<std::unique_ptr<sqlite_file>> open(const std::string& path,
                                                   std::chrono::milliseconds wait,
                                                   const std::string& id = {},
                                                   const open_observer& observer = {},
                                                   const log_limits& limits = {});
  ~sqlite_file() override;

  /// Writes all changes in one transaction, which is synced when this returns.
  result<std::vector<written>> write(std::span<const change> all) override;
  result<record> read(const look& l) override;
  result<std::vector<record>> read_together(std::span<const look> all) override;
  /// A version that no record will have.
  result<std::uint64_t> take_number() override;
  result<std::uint64_t> next_version() override;
  bool sweep(std::uint64_t below = INT64_MAX, std::uint32_t most = UINT32_MAX) override;
  bool shrink() override;
  /// Fails like a request if the files are no longer in place.
  result<void> check();
  /// Lets `coppice store backup` copy the store while it is open, see `backup_listener`.
  result<void> serve_backups();
  const std::string& path() const noexcept { return path_; }
  const std::string& id() const noexcept override { return id_; }

 private:
  friend class sqlite_copy;

  sqlite_file(std::string path, const log_limits& limits) noexcept;
  result<void> open_and_lock(std::chrono::milliseconds wait, bool may_make);
  result<void> prepare(std::chrono::milliseconds wait, bool may_make,
                       const open_observer& observer);
  result<void> prepare_statements();
  result<void> check_not_replaced();
  result<void> make_or_check(bool may_make);
  int run(const char* sql) noexcept;
  std::uint64_t write_one(const change& c, int& code);
  std::uint64_t write_record(const change& c, int& code);
  error wrong(errc code, const std::string& what) const;
  result<std::vector<written>> commit(std::span<const change> all, bool writes);
  bool end_maintenance(bool is_prepared);
  result<void> verify_files();
  result<void> verify_files_if_due();
  result<void> finish_write();
  result<void> mark_and_checkpoint(bool truncate_wal);
  bool checkpoint(bool truncate_wal = false);
  std::uint64_t free_bytes();
  bool release_pages(const shrink_policy::step& step);
  std::uint64_t uptime_number() const;
  void anchor_uptime();

  std::mutex mutex_;  ///< shares the connection with the backup thread
  std::unique_ptr<sqlite_watch> watch_;
  std::unique_ptr<backup_listener> backups_;
  std::chrono::steady_clock::time_point verified_until_{};
  int wal_frames_ = 0;
  int running_copies_ = 0;
  bool disk_full_ = false;  ///< at the last commit
  std::string path_, id_;
  sqlite3* db_ = nullptr;
  std::uint64_t last_ = 0;  ///< the last version issued
  std::uint64_t first_ = 0;  ///< before the first one of this process
  std::uint64_t anchor_ = 0;  ///< the last value that may have come from the wall clock
  std::chrono::steady_clock::time_point anchored_at_{};
  std::uint64_t reserved_ = 0;  ///< the counter in the file; no higher version has been issued
  std::uint64_t page_bytes_ = 0;
  shrink_policy shrinking_;
  const log_limits log_limits_;
  std::unique_ptr<record_log> records_;
  sqlite3_stmt* count_ = nullptr;
  sqlite3_stmt* free_pages_ = nullptr;  ///< null if the file cannot shrink
};

}  // namespace coppice::store
