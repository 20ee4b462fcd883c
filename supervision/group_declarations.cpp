// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/group_declarations_private.hpp>

#include <utility>

namespace coppice::detail {

void group_declarations::add(declared_group group, std::weak_ptr<const void> owner) {
  const std::lock_guard lock{mutex_};
  // Dynamic subtrees can add groups without end, each with a new path.
  if (by_path_.size() > 2 * size_after_sweep_) {
    std::erase_if(by_path_, [](const auto& each) { return each.second.owner.expired(); });
    size_after_sweep_ = by_path_.size();
  }
  entry& place = by_path_[group.path];
  place = {std::move(group), std::move(owner)};
}

std::vector<declared_group> group_declarations::all() const {
  const std::lock_guard lock{mutex_};
  std::vector<declared_group> groups;
  for (const auto& [path, each] : by_path_)
    if (!each.owner.expired()) groups.push_back(each.group);
  return groups;
}

}  // namespace coppice::detail
