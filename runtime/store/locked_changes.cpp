// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/locked_changes_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::store {

bool locked_changes::blocks(const change& c) const {
  const auto is_listed = [this](const piece& row) { return by_key_.contains(row.key); };
  return !empty() && (by_key_.contains(c.key) || std::ranges::any_of(c.pieces, is_listed));
}

bool locked_changes::blocks(const look& l) const {
  if (by_key_.contains(l.key)) return true;
  const auto first = l.most > 0 ? by_key_.lower_bound(l.from) : by_key_.end();
  return first != by_key_.end() && first->first < l.to;
}

void locked_changes::add(entry waiting) {
  std::vector<std::string> keys{waiting.what.key};
  for (const piece& row : waiting.what.pieces)
    if (!row.key.starts_with(catalog_root)) keys.push_back(row.key);
  ++last_;
  for (const std::string& key : keys) by_key_[key].push_back(last_);
  entries_.emplace(last_, listed{std::move(waiting), std::move(keys)});
}

locked_changes::number locked_changes::next() const {
  auto best = entries_.begin();
  for (auto each = best; each != entries_.end(); ++each) {
    const auto leads = [&](const std::string& key) {
      return by_key_.at(key).front() == each->first;
    };
    if (each->second.waiting.due < best->second.waiting.due &&
        std::ranges::all_of(each->second.keys, leads))
      best = each;
  }
  return best->first;
}

void locked_changes::remove(number n) {
  const auto removed = entries_.extract(n);
  for (const std::string& key : removed.mapped().keys) {
    const auto list = by_key_.find(key);
    list->second.erase(std::ranges::find(list->second, n));
    if (list->second.empty()) by_key_.erase(list);
  }
}

void locked_changes::remove_if(const std::function<bool(entry&)>& visit) {
  for (auto next = entries_.begin(); next != entries_.end();)
    if (const auto each = next++; visit(each->second.waiting)) remove(each->first);
}

}  // namespace coppice::store
