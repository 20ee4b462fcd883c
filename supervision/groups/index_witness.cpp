// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/detail/index_witness.hpp>

#include <algorithm>
#include <iterator>

namespace coppice::detail {

void index_witness::replace(peer& known, peer now) {
  std::vector<std::string> changed;
  std::ranges::set_symmetric_difference(known.unmarked_groups, now.unmarked_groups,
                                        std::back_inserter(changed));
  for (const std::string& group : changed) {
    ++sightings_[group];
    std::erase_if(trusted_, [&group](const auto& x) { return x.second == group; });
  }
  known = std::move(now);
}

void index_witness::hear(const std::string& node, peer now) {
  const std::lock_guard lock{mutex_};
  peer& known = peers_[node];
  // A node that has lost its store announces no durable groups, but its commits are still queued.
  if (now.is_earlier_release)
    now.unmarked_groups.insert(known.unmarked_groups.begin(), known.unmarked_groups.end());
  replace(known, std::move(now));
}

void index_witness::lose(const std::string& node) {
  const std::lock_guard lock{mutex_};
  const auto found = peers_.find(node);
  if (found == peers_.end()) return;
  if (found->second.is_leaving) replace(found->second, {});
  found->second.trusted.clear();
}

index_witness::view index_witness::view_of(const std::string& group, std::uint64_t index) const {
  const std::lock_guard lock{mutex_};
  view seen{.sightings = sightings_.contains(group) ? sightings_.at(group) : 0,
            .is_trusted = trusted_.contains(index),
            .peers = peers_.size()};
  for (const auto& [name, said] : peers_) {
    if (said.unmarked_groups.contains(group)) seen.earlier_node = name;
    if (std::ranges::count(said.trusted, index) > 0) seen.is_trusted_by_peer = true;
  }
  return seen;
}

void index_witness::trust(const std::string& group, std::uint64_t index, std::uint64_t sightings) {
  const std::lock_guard lock{mutex_};
  if (sightings_[group] == sightings) trusted_[index] = group;
}

std::vector<std::uint64_t> index_witness::trusted() const {
  const std::lock_guard lock{mutex_};
  std::vector<std::uint64_t> all;
  all.reserve(trusted_.size());
  for (const auto& x : trusted_) all.push_back(x.first);
  return all;
}

void index_witness::forget_trust() {
  const std::lock_guard lock{mutex_};
  trusted_.clear();
}

}  // namespace coppice::detail
