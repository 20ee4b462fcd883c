// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/database_private.hpp>

#include <chrono>
#include <memory>
#include <span>
#include <string>
#include <vector>

struct sqlite3;
struct sqlite3_backup;
struct sqlite3_stmt;

namespace coppice::store {

/// A copy of a store that is being written, to a file of its own. One that does not get done leaves
/// no file.
class sqlite_copy {
 public:
  sqlite_copy(sqlite3* to, sqlite3_backup* how, std::string path) noexcept;
  ~sqlite_copy();
  sqlite_copy(const sqlite_copy&) = delete;
  sqlite_copy& operator=(const sqlite_copy&) = delete;

  /// Some milliseconds' worth. False: that was all, and it is on the disk.
  result<bool> go_on();

 private:
  sqlite3* to_;
  sqlite3_backup* how_;
  const std::string path_;
  const int file_;  ///< the same, to be written to the disk piece by piece
  int steps_ = 0;
  bool done_ = false;
};

/// A store in an SQLite file, which nobody else may open meanwhile. One thread at a time.
///
/// The file says what it is by its `application_id`, and its format by its `user_version`. It has
/// two tables: `records` with `key`, `version` and `value`, and `store` with one row, the store's
/// random `id` and a `version` that no commit has gone beyond.
///
/// Versions begin anew at each opening: with the microseconds since 1970. So a backup that is put
/// back gives out none again that the file it replaces has given out.
class sqlite_file : public database {
 public:
  static constexpr int format = 1;

  /// Waits so long for another process that still has it. Makes the file if there is none; but if
  /// `id` is given, it has to be the store of that id, and with `any_store` some store.
  static result<std::unique_ptr<sqlite_file>> open(const std::string& path,
                                                   std::chrono::milliseconds wait,
                                                   const std::string& id = {});
  static constexpr const char* any_store = "any";
  ~sqlite_file() override;

  /// All of it in one transaction, which is on the disk when this returns.
  result<std::vector<written>> write(std::span<const change> all) override;
  result<record> read(const look& l) override;
  /// A version that no record will have.
  result<std::uint64_t> take_number() override;
  void sweep() override;
  /// All that has been written by now, and what is written meanwhile. The file may not be there.
  result<std::unique_ptr<sqlite_copy>> copy_to(const std::string& path);
  const std::string& path() const noexcept { return path_; }
  const std::string& id() const noexcept override { return id_; }

 private:
  class query;

  explicit sqlite_file(std::string path) noexcept : path_(std::move(path)) {}
  result<void> prepare(std::chrono::milliseconds wait, bool may_make);
  result<void> make_or_check(bool may_make);
  int run(const char* sql) noexcept;
  std::uint64_t write_one(const change& c, int& code);
  std::uint64_t write_record(const change& c, int& code);
  error wrong(errc code, const std::string& what) const;
  std::uint64_t number(const char* sql);

  std::string path_, id_;
  sqlite3* db_ = nullptr;
  std::uint64_t last_ = 0;  ///< the version given out last
  std::uint64_t first_ = 0;  ///< before the first one of this process
  std::uint64_t reserved_ = 0;  ///< as the file says: no later one has been given out
  sqlite3_stmt *put_ = nullptr, *replace_ = nullptr, *drop_ = nullptr, *get_ = nullptr,
               *count_ = nullptr, *put_piece_ = nullptr, *drop_piece_ = nullptr, *rows_ = nullptr;
};

}  // namespace coppice::store
