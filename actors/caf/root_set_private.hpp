// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <algorithm>
#include <cstdint>
#include <list>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace coppice::detail {

/// The actors of a system that have no parent. Adding, removing and finding one take constant time,
/// also if many have the same id. Not thread-safe.
class root_set {
 public:
  bool empty() const noexcept { return places_.empty(); }

  void add(const cell_ptr& root) {
    auto& same_id = by_id_[std::string{root->id()}];
    places_.emplace(root.get(), place{added_++, same_id.insert(same_id.end(), root)});
  }

  /// Returns the set's reference, which may be the last one. Null: `root` is not in the set.
  cell_ptr remove(const cell* root) noexcept {
    const auto found = places_.extract(root);
    if (!found) return {};
    cell_ptr removed = std::move(*found.mapped().in_list);
    const auto same_id = by_id_.find(std::string{root->id()});
    same_id->second.erase(found.mapped().in_list);
    if (same_id->second.empty()) by_id_.erase(same_id);
    return removed;
  }

  /// The oldest root with this id; null if there is none.
  cell_ptr find(std::string_view id) const {
    const auto same_id = by_id_.find(std::string{id});
    return same_id == by_id_.end() ? cell_ptr{} : same_id->second.front();
  }

  std::vector<cell_ptr> oldest_first() const {
    std::vector<place> sorted;
    sorted.reserve(places_.size());
    for (const auto& [root, at] : places_) sorted.push_back(at);
    std::ranges::sort(sorted, {}, &place::order);
    std::vector<cell_ptr> all;
    all.reserve(sorted.size());
    for (const place& at : sorted) all.push_back(*at.in_list);
    return all;
  }

 private:
  struct place {
    std::uint64_t order;
    std::list<cell_ptr>::iterator in_list;
  };

  std::unordered_map<std::string, std::list<cell_ptr>> by_id_;  ///< oldest first; none is empty
  std::unordered_map<const cell*, place> places_;
  std::uint64_t added_ = 0;
};

}  // namespace coppice::detail
