// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/catalog/rollout_gate_private.hpp>

#include <algorithm>

namespace coppice::detail {

std::string rollout_gate::decide(const std::vector<unreadable_entry>& unreadable, bool is_final,
                                 const std::vector<catalog_peer>& peers, tick now) {
  if (unreadable.empty() && is_final) open();
  if (is_open_ || unreadable.empty()) return {};
  std::string held;
  for (const unreadable_entry& entry : unreadable)
    if (const std::string cause = cause_of_hold(entry, peers); !cause.empty() && held.empty())
      held = "the node is held back, because " + cause +
             " read what this build cannot: " + entry.why +
             ". Deploy another build, or start this one with --accept-unreadable";
  if (!held.empty()) {
    waits_until_ = now + peer_wait_ms;
    return held;
  }
  if (!waits_until_) waits_until_ = now + peer_wait_ms;
  if (now < *waits_until_)
    return "the node is asking its peers whether they can read " + unreadable.front().why;
  open();
  return {};
}

std::string rollout_gate::cause_of_hold(const unreadable_entry& entry,
                                        const std::vector<catalog_peer>& peers) {
  bool is_served = false;
  for (const catalog_peer& peer : peers) {
    if (!peer.serves.contains(entry.id)) continue;
    is_served = true;
    if (std::ranges::count(peer.said.unreadable, entry.identity) > 0) continue;
    held_for_.insert(entry.identity);
    const bool is_known = peer.said.now != catalog_announcement::phase::earlier_release;
    return peer.name + (is_known ? " can" : " may be able to");
  }
  // Peers that serve without reading the entry were accepted, or have never been able to read it.
  return !is_served && held_for_.contains(entry.identity) ? "the previous build could" : "";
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
