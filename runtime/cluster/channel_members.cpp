// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/channel_members_private.hpp>

#include <coppice/supervision/detail/event_key.hpp>

namespace coppice::detail {

void channel_members::copy_members(const std::string& key,
                                   std::vector<std::shared_ptr<channel_member>>& to) const {
  constexpr std::size_t lookahead = 8;  // idle members are not in the cache
  const std::lock_guard lock{mutex_};
  const auto found = keys_.find(key);
  if (found == keys_.end()) return;
  const std::vector<entry>& all = found->second.entries;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (i + lookahead < all.size()) __builtin_prefetch(all[i + lookahead].member.get(), 1);
    to.push_back(all[i].member);
  }
}

std::size_t channel_members::key_count() const {
  const std::lock_guard lock{mutex_};
  return keys_.size();
}

void channel_members::remove(joined& key, std::size_t index) noexcept {
  std::vector<entry>& all = key.second.entries;
  all[index].member->on_left();
  all[index] = all.back();
  *all[index].index = index;
  all.pop_back();
  if (all.empty()) keys_.erase(keys_.find(key.first));
  else if (all.size() < all.capacity() / 8) all.shrink_to_fit();
  gauge_.value = static_cast<double>(--size_);
}

channel_memberships::~channel_memberships() {
  for (const auto& [key, index] : positions_) {
    channel_members& channel = *key->second.owner;
    const std::lock_guard lock{channel.mutex_};
    channel.remove(*key, index);
  }
}

std::shared_ptr<channel_member> channel_memberships::member_of(const channel_members& channel,
                                                               cell& actor) {
  for (const auto& member : members_)
    if (&member->channel() == channel.backlog_.get()) return member;
  return members_.emplace_back(channel_member::make(actor, channel.backlog_));
}

result<void> channel_memberships::add(channel_members& channel, const std::string& key,
                                      cell& actor) {
  if (key.size() > max_actor_key_bytes)
    return error{errc::invalid, "a key can have at most " + std::to_string(max_actor_key_bytes) +
                                    " bytes; this one has " + std::to_string(key.size())};
  const auto member = member_of(channel, actor);
  const std::lock_guard lock{channel.mutex_};
  auto found = channel.keys_.find(key);
  if (found != channel.keys_.end() && positions_.contains(&*found)) return {};
  if (positions_.size() >= capacity)
    return error{errc::limit, "an actor can have at most " + std::to_string(capacity) +
                                  " memberships: leave the keys that it no longer needs"};
  if (channel.size_ >= channel.capacity_)
    return error{errc::limit, "a channel can have at most " + std::to_string(channel.capacity_) +
                                  " memberships on one node: use more nodes or more channels"};
  if (found == channel.keys_.end())
    found = channel.keys_.emplace(key, channel_members::member_list{&channel}).first;
  // Both allocations come before the actor's note, so a failure leaves the two sides consistent.
  std::vector<channel_members::entry>& all = found->second.entries;
  decltype(positions_) added{{&*found, all.size()}};
  all.push_back({member, &added.begin()->second});
  positions_.merge(added);
  member->on_joined();
  channel.gauge_.value = static_cast<double>(++channel.size_);
  return {};
}

void channel_memberships::remove(channel_members& channel, const std::string& key) {
  const std::lock_guard lock{channel.mutex_};
  const auto found = channel.keys_.find(key);
  const auto own = found == channel.keys_.end() ? positions_.end() : positions_.find(&*found);
  if (own == positions_.end()) return;
  channel.remove(*found, own->second);
  positions_.erase(own);
}

}  // namespace coppice::detail
