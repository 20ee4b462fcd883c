// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/recent_failures_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

bool recent_failures::add(failure_sample failure) {
  const auto known = std::ranges::find_if(
      entries_, [&failure](const entry& e) { return e.latest.group == failure.group; });
  if (known == entries_.end()) {
    if (entries_.size() == max_groups) entries_.erase(entries_.begin());
    entries_.push_back({failure, failure});
    return true;
  }
  std::rotate(known, known + 1, entries_.end());
  entry& group = entries_.back();
  const tick interval = failure.cause == group.logged.cause ? same_cause_ms : other_cause_ms;
  const bool is_due = failure.at - group.logged.at >= interval;
  if (is_due) group.logged = failure;
  group.latest = std::move(failure);
  return is_due;
}

std::vector<failure_sample> recent_failures::newest_first() const {
  std::vector<failure_sample> all;
  all.reserve(entries_.size());
  for (const entry& group : entries_) all.push_back(group.latest);
  std::reverse(all.begin(), all.end());
  return all;
}

}  // namespace coppice::detail
