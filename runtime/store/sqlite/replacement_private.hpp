// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/runtime/store/sqlite/connection_private.hpp>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace coppice::store {

/// Replaces a store file, which may be missing or damaged, with one atomic rename. The old file
/// stays locked and in place until then.
class sqlite_replacement {
 public:
  /// Follows symbolic links. Fails with `running` if a process uses the store. If there is no old
  /// store, the new one gets the mode of `backup` and, for root, the owner of its directory.
  static result<std::unique_ptr<sqlite_replacement>> begin(const std::string& path,
                                                           const std::string& backup);

  /// The old store's counter, and its records with keys in [from, to), as far as they are readable.
  std::uint64_t old_number() const;
  std::vector<piece> old_records(const std::string& from, const std::string& to) const;

  /// The new file, for the caller to fill.
  staged_file& target() noexcept { return *target_; }
  /// Returns the path at which the old data is kept; empty if there was none.
  result<std::string> install();

 private:
  explicit sqlite_replacement(std::string path) : path_(std::move(path)) {}
  result<void> lock_old_file();
  result<void> stage();
  result<void> keep_old_files(const std::string& kept);

  const std::string path_;
  bool existed_ = false;
  sqlite_connection old_;  ///< null if the old file is missing or is not a database
  std::unique_ptr<staged_file> target_;
};

}  // namespace coppice::store
