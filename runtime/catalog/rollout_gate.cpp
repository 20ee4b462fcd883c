// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/catalog/rollout_gate_private.hpp>

#include <algorithm>

namespace coppice::detail {

std::string rollout_gate::decide(const std::vector<unreadable_entry>& unreadable, bool is_final,
                                 const std::vector<catalog_peer>& peers, tick now) {
  if (unreadable.empty() && is_final) open();
  if (is_open_ || unreadable.empty()) return {};
  for (const unreadable_entry& entry : unreadable)
    for (const catalog_peer& peer : peers) {
      if (!peer.serves.contains(entry.id) ||
          std::ranges::count(peer.said.unreadable, entry.identity) > 0)
        continue;
      waits_until_ = now + peer_wait_ms;
      const bool is_known = peer.said.now != catalog_announcement::phase::earlier_release;
      return "the node is held back, because " + peer.name +
             (is_known ? " can" : " may be able to") +
             " read what this build cannot: " + entry.why +
             ". Deploy another build, or start this one with --accept-unreadable";
    }
  if (!waits_until_) waits_until_ = now + peer_wait_ms;
  if (now < *waits_until_)
    return "the node is asking its peers whether they can read " + unreadable.front().why;
  open();
  return {};
}

bool build_history::has_fingerprint(std::uint64_t fingerprint) const {
  return std::ranges::any_of(builds, [&](const auto& x) { return x.second == fingerprint; });
}

bool build_history::add(std::uint64_t build, std::uint64_t fingerprint) {
  if (!builds.empty() && builds.front() == std::pair{build, fingerprint}) return false;
  builds.insert(builds.begin(), {build, fingerprint});
  builds.resize(std::min<std::size_t>(builds.size(), 2));
  return true;
}

}  // namespace coppice::detail
