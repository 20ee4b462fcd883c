// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/failing_starts_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

void failing_starts::on_failure(failure_sample failure) {
  expire(failure.at);
  if (groups_.size() == max_groups && !groups_.contains(failure.group)) return;
  streaks_by_path& actors = groups_[failure.group];
  if (actors.size() == max_actors_per_group && !actors.contains(failure.path)) return;
  std::shared_ptr<streak>& current = actors[failure.path];
  if (!current) current = std::make_shared<streak>();
  ++current->failures;
  current->last = std::move(failure);
}

void failing_starts::on_start(const std::string& group, const std::string& path, tick now) {
  expire(now);
  const auto found = groups_.find(group);
  if (found == groups_.end()) return;
  found->second.erase(path);
  if (found->second.empty()) groups_.erase(found);
}

std::shared_ptr<const void> failing_starts::pin(const std::string& group,
                                                const std::string& path) const {
  const auto found = groups_.find(group);
  if (found == groups_.end() || !found->second.contains(path)) return nullptr;
  return found->second.at(path);
}

std::vector<failing_starts::streak> failing_starts::longest(tick now) {
  expire(now);
  const auto length = [](const auto& entry) { return entry.second->failures; };
  std::vector<streak> all;
  all.reserve(groups_.size());
  for (const auto& [group, actors] : groups_)
    all.push_back(*std::ranges::max_element(actors, {}, length)->second);
  return all;
}

/// Runs at most once a second, because each start of any actor calls it.
void failing_starts::expire(tick now) {
  if (now < next_expiry_) return;
  next_expiry_ = now + 1'000;
  for (auto& [group, actors] : groups_)
    std::erase_if(actors, [now](const auto& entry) {
      const bool is_pinned = entry.second.use_count() > 1;
      return !is_pinned && now - entry.second->last.at >= linger_ms;
    });
  std::erase_if(groups_, [](const auto& entry) { return entry.second.empty(); });
}

}  // namespace coppice::detail
