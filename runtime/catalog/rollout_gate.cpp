// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/catalog/rollout_gate_private.hpp>

#include <algorithm>

namespace coppice::detail {

std::string rollout_gate::decide(const std::vector<unreadable_entry>& unreadable, bool is_final,
                                 const std::vector<catalog_peer>& peers, tick now) {
  is_holding_ = false;
  if (unreadable.empty() && is_final) open();
  if (is_open_ || unreadable.empty()) return {};
  std::string held;
  for (const unreadable_entry& entry : unreadable)
    if (const std::string cause = cause_of_hold(entry, peers); !cause.empty() && held.empty())
      held = "the node is held back, because " + cause +
             " read what this build cannot: " + entry.why +
             ". Deploy another build, or start this one with --accept-unreadable";
  if (!held.empty()) {
    is_holding_ = true;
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
  const std::uint64_t identity = entry.identity;
  std::set<std::string> unable;
  for (const catalog_peer& peer : peers) {
    if (!peer.serves.contains(entry.id)) continue;
    if (std::ranges::count(peer.said.unreadable, identity) > 0) {
      unable.insert(peer.name);
      continue;
    }
    const bool is_new = ever_held_for_.insert(identity).second;
    if (is_new) {
      held_for_.insert(identity);
      changes_[identity] = true;
    }
    if (is_new || presumed_readers_.contains(identity))
      presumed_readers_[identity].insert(peer.name);
    return peer.name + " can";
  }
  // A peer may examine an entry only after this node has announced it. The hold was a mistake if
  // all the peers that caused it are still serving, and now report that they cannot read it either.
  if (const auto readers = presumed_readers_.extract(identity);
      readers && std::ranges::includes(unable, readers.mapped())) {
    held_for_.erase(identity);
    ever_held_for_.erase(identity);
    changes_[identity] = false;
  }
  return held_for_.contains(identity) ? "the previous build could" : "";
}

void rollout_gate::recall(const entry_hold& stored) {
  if (changes_.contains(stored.identity)) return;
  if (stored.is_active) {
    held_for_.insert(stored.identity);
    ever_held_for_.insert(stored.identity);
  } else {
    held_for_.erase(stored.identity);
  }
}

void rollout_gate::accept(const std::vector<unreadable_entry>& unreadable) {
  open();
  for (const unreadable_entry& entry : unreadable)
    if (accepted_.insert(entry.identity).second) changes_[entry.identity] = false;
}

std::vector<entry_hold> rollout_gate::changes() const {
  std::vector<entry_hold> all;
  all.reserve(changes_.size());
  for (const auto& [identity, is_active] : changes_) all.push_back({identity, is_active});
  return all;
}

void rollout_gate::on_stored(const entry_hold& change) {
  const auto found = changes_.find(change.identity);
  if (found != changes_.end() && found->second == change.is_active) changes_.erase(found);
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
