// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace coppice::detail {

struct log_file_bounds {
  std::uint64_t rotated_at = std::uint64_t{10} << 20;
  /// The bound while an external tool rotates the file. It protects the disk if that tool stops.
  std::uint64_t rotated_at_beside_others = std::uint64_t{1} << 30;
  std::size_t old_files = 3;
};

/// The destination of log records: standard error or a named file. It follows the path: after the
/// file is moved, the path is reopened, and after truncation, writing continues from the start. Not
/// thread-safe; time is passed in.
class log_file {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  /// An empty path is standard error. Throws if the file cannot be opened.
  explicit log_file(std::string path, log_file_bounds bounds = {});
  ~log_file();
  log_file(const log_file&) = delete;
  log_file& operator=(const log_file&) = delete;

  /// Blocks as long as the file or its reader does. Returns false if the record was not written, or
  /// only in part; the caller must then retry with the same record.
  bool write(std::string_view record, time_point now);
  /// Reopens the path if it now refers to another file. `write` calls this once a second.
  void look(time_point now);

  /// Describes the current failure; empty if there is none.
  const std::string& trouble() const noexcept { return trouble_; }
  /// How many attempts have failed.
  std::uint64_t failures() const noexcept { return failures_; }

 private:
  /// Returns 0 or an `errno` value.
  int open();
  void rotate();
  void fail(const char* what, int number);

  const std::string path_;
  const log_file_bounds bounds_;
  int file_;
  mode_t mode_ = 0600;  ///< for a new file; a rotation keeps that of the previous one
  dev_t device_{};
  ino_t inode_{};
  bool regular_ = false;
  bool rotated_externally_ = false;
  bool reopen_failed_ = false;  ///< the path cannot be reopened
  std::uint64_t size_ = 0;  ///< last known size
  std::size_t written_ = 0;  ///< bytes of the current record
  time_point next_check_{};
  std::string trouble_;
  std::uint64_t failures_ = 0;
};

}  // namespace coppice::detail
