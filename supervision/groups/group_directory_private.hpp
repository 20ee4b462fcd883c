// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <map>
#include <mutex>
#include <string>

namespace coppice::detail {

/// The node's groups by path. Other nodes must find them also while a supervisor above them starts
/// or stops, and so answers no lookup. Thread-safe.
class group_directory {
 public:
  static group_directory& of(core& home) {
    return context_of(home).get_or_create(context_of(home).groups);
  }

  void add(cell& group) {
    const std::lock_guard lock{mutex_};
    all_[group.path()] = &group;
  }
  void remove(const cell& group) {
    const std::lock_guard lock{mutex_};
    if (const auto at = all_.find(group.path()); at != all_.end() && at->second == &group)
      all_.erase(at);
  }
  cell_ptr find(const std::string& path) {
    const std::lock_guard lock{mutex_};
    const auto at = all_.find(path);
    return cell_ptr{at == all_.end() ? nullptr : at->second};
  }

 private:
  std::mutex mutex_;
  std::map<std::string, cell*> all_;
};

}  // namespace coppice::detail
