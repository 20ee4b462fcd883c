// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/detail/index_witness.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

void index_witness::hear(const std::string& node, std::vector<std::uint64_t> trusted) {
  const std::lock_guard lock{mutex_};
  peers_[node] = std::move(trusted);
}

void index_witness::lose(const std::string& node) {
  const std::lock_guard lock{mutex_};
  if (const auto found = peers_.find(node); found != peers_.end()) found->second.clear();
}

index_witness::view index_witness::view_of(std::uint64_t index) const {
  const std::lock_guard lock{mutex_};
  view seen{.is_trusted = trusted_.contains(index), .peers = peers_.size()};
  for (const auto& [name, trusted] : peers_)
    if (std::ranges::count(trusted, index) > 0) seen.is_trusted_by_peer = true;
  return seen;
}

void index_witness::trust(std::uint64_t index) {
  const std::lock_guard lock{mutex_};
  trusted_.insert(index);
}

std::vector<std::uint64_t> index_witness::trusted() const {
  const std::lock_guard lock{mutex_};
  return {trusted_.begin(), trusted_.end()};
}

void index_witness::forget_trust() {
  const std::lock_guard lock{mutex_};
  trusted_.clear();
}

}  // namespace coppice::detail
