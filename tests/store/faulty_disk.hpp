// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <sqlite3.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

/// SQLite's default VFS while it exists. For the files whose path begins with `path`, it knows
/// which writes are synced, and can refuse writes. It syncs nothing itself.
class faulty_disk {
 public:
  explicit faulty_disk(std::string path) : path_(std::move(path)) {
    only = this;
    vfs_.zName = "faulty";
    vfs_.xOpen = &open;
    vfs_.xDelete = [](sqlite3_vfs*, const char* name, int) {
      if (only->files_.erase(name) > 0) only->on_change();
      return only->real_->xDelete(only->real_, name, 0);
    };
    sqlite3_vfs_register(&vfs_, 1);
  }
  ~faulty_disk() {
    sqlite3_vfs_unregister(&vfs_);
    sqlite3_vfs_register(real_, 1);
  }
  faulty_disk(const faulty_disk&) = delete;
  faulty_disk& operator=(const faulty_disk&) = delete;

  /// Copies the files as a power loss would leave them. `survives` decides each unsynced write.
  void save_after_crash(const std::string& to, const std::function<bool()>& survives) const {
    for (const char* const suffix : {"", "-wal", "-journal"}) std::filesystem::remove(to + suffix);
    for (const auto& [name, file] : files_) {
      std::string bytes = file.synced;
      for (const edit& each : file.unsynced)
        if (survives()) each.apply(bytes);
      std::ofstream{to + name.substr(path_.size()), std::ios::binary} << bytes;
    }
  }

  /// Called after each write, truncation and deletion.
  std::function<void()> on_change = [] {};
  std::function<bool()> is_full = [] { return false; };

 private:
  struct edit {
    std::size_t offset;
    std::string bytes;  ///< empty: the file is cut at the offset

    void apply(std::string& to) const {
      to.resize(bytes.empty() ? offset : std::max(to.size(), offset + bytes.size()));
      to.replace(offset, bytes.size(), bytes);
    }
  };
  struct content {
    std::string synced;
    std::vector<edit> unsynced;
  };
  struct handle {
    const sqlite3_io_methods* real = nullptr;
    sqlite3_io_methods own{};
    std::string name{};
  };

  static void record(sqlite3_file* file, sqlite3_int64 offset, std::string bytes) {
    only->files_[only->handles_[file].name].unsynced.push_back(
        {static_cast<std::size_t>(offset), std::move(bytes)});
    only->on_change();
  }

  static int open(sqlite3_vfs*, const char* name, sqlite3_file* opened, int flags, int* got) {
    if (const int code = only->real_->xOpen(only->real_, name, opened, flags, got)) return code;
    handle& h = only->handles_[opened] = {opened->pMethods, *opened->pMethods, name ? name : ""};
    opened->pMethods = &h.own;
    h.own.xSync = [](sqlite3_file* file, int) {
      if (const auto at = only->files_.find(only->handles_[file].name); at != only->files_.end())
        for (const edit& each : std::exchange(at->second.unsynced, {}))
          each.apply(at->second.synced);
      return SQLITE_OK;
    };
    if (!h.name.starts_with(only->path_)) return SQLITE_OK;
    h.own.xWrite = [](sqlite3_file* file, const void* from, int size, sqlite3_int64 offset) {
      if (only->is_full()) return SQLITE_FULL;
      record(file, offset, {static_cast<const char*>(from), static_cast<std::size_t>(size)});
      return only->handles_[file].real->xWrite(file, from, size, offset);
    };
    h.own.xTruncate = [](sqlite3_file* file, sqlite3_int64 size) {
      record(file, size, {});
      return only->handles_[file].real->xTruncate(file, size);
    };
    return SQLITE_OK;
  }

  static inline faulty_disk* only = nullptr;
  const std::string path_;
  sqlite3_vfs* const real_ = sqlite3_vfs_find(nullptr);
  sqlite3_vfs vfs_ = *real_;
  std::map<std::string, content> files_;
  std::map<sqlite3_file*, handle> handles_;
};
