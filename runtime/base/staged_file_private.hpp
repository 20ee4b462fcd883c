// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/base/unique_fd_private.hpp>

#include <sys/stat.h>

#include <memory>
#include <string>
#include <utility>

/// Creates files and directories so that a crash leaves them either complete or absent.
namespace coppice {

/// A file that gets its name only when it is complete and synced. Until then it has no name, or a
/// hidden one on file systems without `O_TMPFILE`. Its initial mode is 0600.
class staged_file {
 public:
  static result<std::unique_ptr<staged_file>> create(const std::string& path);
  ~staged_file();
  staged_file(const staged_file&) = delete;
  staged_file& operator=(const staged_file&) = delete;

  int descriptor() const noexcept { return file_.get(); }
  const std::string& path() const noexcept { return path_; }
  /// Copies the owner, group and mode. If the group cannot be set, it gets no access. Fails if the
  /// owner cannot be set; the file is then no more accessible to others than `model`.
  result<void> copy_permissions(const struct stat& model);
  result<void> sync();
  /// Syncs the file, names it and syncs the directory. Fails if the name is taken.
  result<void> publish();
  /// Like `publish`, but atomically replaces an existing file.
  result<void> replace();
  /// Whether the file has its name, even if the directory could not be synced.
  bool is_published() const noexcept { return published_; }

 private:
  explicit staged_file(std::string path) : path_(std::move(path)) {}
  bool link_as(const std::string& name) const;

  const std::string path_;
  std::string hidden_;  ///< the temporary name, if any
  unique_fd file_;
  bool published_ = false;
};

/// Whether the same call may succeed later without a change of settings, as on a full disk.
bool is_transient_errno(int number) noexcept;
/// Describes `errno` as "PATH: cannot ACTION: reason". Missing permissions give `denied`, and a
/// transient cause gives `later`.
error file_error(const std::string& path, const char* action);
std::string directory_of(const std::string& path);
/// The absolute path with all symbolic links resolved, even if their target does not exist.
std::string resolve_links(const std::string& path);
/// A hidden, random name in the same directory.
std::string partial_name(const std::string& path);
/// Flushes a file or a directory to the disk.
result<void> sync_path(const std::string& path);
/// Creates the directory and its missing parents, and syncs them.
result<void> make_directories(const std::string& directory);

}  // namespace coppice
