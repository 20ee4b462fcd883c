// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/sqlite/connection_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <cstdint>
#include <memory>

namespace coppice::store {

/// Copies an open store page by page (sqlite.org/backup.html). Commits between two steps are
/// applied to the copy too, so it is a snapshot as of the last step. May be used by another thread
/// than the store. Only `step` writes to the target, and without the store's mutex, so a slow
/// target does not delay the store. The copy fails if commits fill its buffer between two steps.
class sqlite_copy {
 public:
  /// `target` is the descriptor of an empty file. It and `source` must outlive the copy.
  static result<std::unique_ptr<sqlite_copy>> start(sqlite_file& source, int target);
  ~sqlite_copy();
  sqlite_copy(const sqlite_copy&) = delete;
  sqlite_copy& operator=(const sqlite_copy&) = delete;

  /// Copies about 1 MiB. Returns false when the copy is complete; the caller then syncs it.
  result<bool> step();
  std::uint64_t total_pages() const;
  std::uint64_t remaining_pages() const;

 private:
  sqlite_copy(sqlite_file& source, int target) noexcept : source_(source), target_(target) {}
  result<bool> copy_pages();
  result<void> flush_pages();
  result<void> make_standalone();

  sqlite_file& source_;
  const int target_;
  page_buffer buffer_;  ///< guarded by the store's mutex
  sqlite_connection db_;
  sqlite3_backup* backup_ = nullptr;
  std::uint64_t steps_ = 0;
};

}  // namespace coppice::store
