// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/staged_file_private.hpp>

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <random>
#include <system_error>

namespace coppice {

namespace fs = std::filesystem;

bool is_transient_errno(int number) noexcept {
  return number == ENOSPC || number == EDQUOT || number == EIO || number == EMFILE ||
         number == ENFILE || number == ENOMEM || number == ENOBUFS;
}

error file_error(const std::string& path, const char* action) {
  const int number = errno;
  const std::string text =
      path + ": cannot " + action + ": " + std::generic_category().message(number);
  if (is_transient_errno(number)) return {errc::later, text};
  if (number != EACCES && number != EPERM) return {errc::failed, text};
  return {errc::denied, text + " (running as uid " + std::to_string(::geteuid()) +
                            "); check the owner and permissions of the file and its directory"};
}

std::string directory_of(const std::string& path) {
  const fs::path parent = fs::path{path}.parent_path();
  return parent.empty() ? "." : parent.string();
}

std::string resolve_links(const std::string& path) {
  constexpr int max_links = 40;
  std::error_code failed;
  fs::path target = fs::absolute(path, failed);
  for (int i = 0; i < max_links && fs::is_symlink(target, failed); ++i)
    target = target.parent_path() / fs::read_symlink(target, failed);
  const fs::path canonical = fs::weakly_canonical(target, failed);
  return failed ? target : canonical;
}

std::string partial_name(const std::string& path) {
  return directory_of(path) + "/.coppice-partial-" + std::to_string(std::random_device{}());
}

result<void> sync_path(const std::string& path) {
  const unique_fd file{::open(path.c_str(), O_RDONLY | O_CLOEXEC)};
  // EINVAL: some network file systems have no such operation for directories.
  if (!file || (::fsync(file.get()) != 0 && errno != EINVAL)) return file_error(path, "sync");
  return {};
}

result<void> make_directories(const std::string& directory) {
  fs::path prefix;
  for (const fs::path& part : fs::path{directory}) {
    prefix /= part;
    std::error_code failed;
    if (fs::is_directory(prefix, failed)) continue;
    if (::mkdir(prefix.c_str(), 0777) != 0) {
      const error refused = file_error(prefix, "create the directory");
      // Another process may have created it just now, and not have synced it yet.
      if (!fs::is_directory(prefix, failed)) return refused;
    }
    if (auto synced = sync_path(directory_of(prefix)); !synced) return synced;
  }
  return {};
}

result<std::unique_ptr<staged_file>> staged_file::create(const std::string& path) {
  std::unique_ptr<staged_file> staged{new staged_file{path}};
  const std::string directory = directory_of(path);
  staged->file_ = unique_fd{::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600)};
  if (staged->file_) return staged;
  const std::string hidden = partial_name(path);
  staged->file_ = unique_fd{::open(hidden.c_str(), O_CREAT | O_EXCL | O_RDWR | O_CLOEXEC, 0600)};
  if (!staged->file_) return file_error(directory, "create a file in this directory");
  staged->hidden_ = hidden;
  return staged;
}

staged_file::~staged_file() {
  if (!hidden_.empty()) ::unlink(hidden_.c_str());
}

result<void> staged_file::copy_permissions(const struct stat& model) {
  const bool same_group = ::fchown(descriptor(), static_cast<uid_t>(-1), model.st_gid) == 0;
  if (::fchmod(descriptor(), model.st_mode & (same_group ? 0777 : 0707)) != 0 ||
      ::fchown(descriptor(), model.st_uid, static_cast<gid_t>(-1)) != 0)
    return file_error(path_, "preserve the owner and mode");
  return {};
}

result<void> staged_file::sync() {
  if (::fsync(descriptor()) != 0) return file_error(path_, "sync");
  return {};
}

bool staged_file::link_as(const std::string& name) const {
  // NFS has hard links but no RENAME_NOREPLACE; FAT has the reverse.
  if (!hidden_.empty())
    return ::renameat2(AT_FDCWD, hidden_.c_str(), AT_FDCWD, name.c_str(), RENAME_NOREPLACE) == 0 ||
           ::link(hidden_.c_str(), name.c_str()) == 0;
  const std::string self = "/proc/self/fd/" + std::to_string(descriptor());
  return ::linkat(AT_FDCWD, self.c_str(), AT_FDCWD, name.c_str(), AT_SYMLINK_FOLLOW) == 0;
}

result<void> staged_file::publish() {
  if (auto synced = sync(); !synced) return synced;
  if (!link_as(path_)) return file_error(path_, "create the file");
  auto synced = sync();  // the link count has changed
  if (synced) synced = sync_path(directory_of(path_));
  published_ = synced || ::unlink(path_.c_str()) != 0;
  return synced;
}

result<void> staged_file::replace() {
  if (hidden_.empty()) {
    const std::string hidden = partial_name(path_);
    if (!link_as(hidden)) return file_error(hidden, "create the file");
    hidden_ = hidden;
  }
  if (auto synced = sync(); !synced) return synced;
  if (::rename(hidden_.c_str(), path_.c_str()) != 0) return file_error(path_, "replace the file");
  hidden_.clear();
  published_ = true;
  return sync_path(directory_of(path_));
}

}  // namespace coppice
