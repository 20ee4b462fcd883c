// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

/// The role of a queue that this program only fills. Another program may consume it.
inline constexpr std::string_view role_of_no_node = "(of no node)";

/// A group that a builder has added, whether or not this node hosts it. Sent to commands: fields
/// are appended.
struct declared_group {
  std::string path{};
  std::string role{};  ///< empty: every node that declares the group hosts it
  bool is_singleton = false;
  /// It lies below a child that was started by a call, so a program's description of itself does
  /// not list it.
  bool is_added_later = false;
};

/// The groups of one actor system, with their roles. Thread-safe.
class group_declarations {
 public:
  /// The group is listed for as long as `owner` exists. It replaces a group of the same path.
  void add(declared_group group, std::weak_ptr<const void> owner);
  /// Ordered by path.
  std::vector<declared_group> all() const;

 private:
  struct entry {
    declared_group group;
    std::weak_ptr<const void> owner;
  };

  mutable std::mutex mutex_;
  std::map<std::string, entry> by_path_;
  std::size_t size_after_sweep_ = 0;
};

}  // namespace coppice::detail
