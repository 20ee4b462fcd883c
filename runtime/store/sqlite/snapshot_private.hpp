// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/store/snapshot_private.hpp>
#include <coppice/runtime/store/sqlite/record_log_private.hpp>

#include <memory>
#include <optional>
#include <string>
#include <vector>

/// Reads and writes whole store files. A backup of any engine is such a file.
namespace coppice::store {

/// Reads a store file that no process is using, without changing it or creating any file.
///
/// Errors: `not_found`, the file is missing or empty; `running`, a process has it open; `invalid`,
/// it is damaged or is not a store.
class sqlite_reader : public snapshot_reader {
 public:
  /// Includes the commits in the file's WAL. Holds a read lock until it is destroyed.
  static result<std::unique_ptr<sqlite_reader>> open(const std::string& path);
  /// For a file without a name. `name` appears in errors.
  static result<std::unique_ptr<sqlite_reader>> open(int descriptor, const std::string& name);

  /// Checks the structure of every page, and the order of the keys.
  result<void> verify();
  const std::string& id() const noexcept override { return id_; }
  std::uint64_t last_number() const noexcept override { return last_number_; }
  /// The exact number.
  result<std::uint64_t> estimate_size() override;
  result<std::vector<piece>> next() override;

 private:
  sqlite_reader(unique_fd file, std::string name)
      : file_(std::move(file)), name_(std::move(name)) {}
  result<void> connect(bool with_wal);
  error damaged(const std::string& detail) const;

  const unique_fd file_;
  const std::string name_;
  sqlite_connection db_;
  std::unique_ptr<record_log> records_;
  record_overlay::entries::const_iterator logged_;  ///< these follow the rows of `records`
  sqlite_statement select_;
  std::optional<sqlite_query> rows_;  ///< empty after the last row
  std::string id_;
  std::uint64_t last_number_ = 0;
};

/// Writes a store into `target`, which must outlive the writer. `commit` verifies and syncs the
/// file; the caller then publishes it.
result<std::unique_ptr<snapshot_writer>> write_sqlite_snapshot(staged_file& target,
                                                               bool with_log = false);

/// Reads a finished file back and returns its number of records.
result<std::uint64_t> verify_store_file(int descriptor, const std::string& name);

/// Starts a backup file at `path`, which must be unused. It gets the owner and mode of
/// `store_path`, as far as this user may set them, or mode 0600 if there is no such file.
result<std::unique_ptr<staged_file>> stage_backup(const std::string& path,
                                                  const std::string& store_path);

}  // namespace coppice::store
