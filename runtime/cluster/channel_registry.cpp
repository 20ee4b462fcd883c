// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/channel_registry_private.hpp>

#include <coppice/supervision/groups/detail/node_context.hpp>

namespace coppice::detail {

channel_context::channel_context(core& home, const std::string& path,
                                 const channel_event_type& carried)
    : events(home.metrics.own(metric_kind::counter, "coppice_channel_events_total",
                              "Events that a channel has handled on this node.",
                              {{"channel", path}})),
      backlog(std::make_shared<channel_backlog>(home, path, carried)),
      members(backlog,
              home.metrics.own(metric_kind::gauge, "coppice_channel_memberships",
                               "Pairs of an actor on this node and a key that it has joined.",
                               {{"channel", path}})) {}

void channel_context::report_gap(bool concerns_peers) {
  gaps.add(concerns_peers);
  report_missed();
}

channel_registry& channel_registry::of(core& home) {
  node_context& context = context_of(home);
  return context.get_or_create(context.channels);
}

result<void> channel_registry::declare(cell& feed, const channel_event_type& type) {
  const std::string path = feed.path();
  std::unique_lock lock{mutex_};
  if (!all_.contains(path)) {
    if (all_.size() >= capacity)
      return error{errc::limit,
                   "a process can have at most " + std::to_string(capacity) +
                       " channels: use one channel with many keys",
                   path};
    all_.emplace(path, std::make_shared<channel_context>(feed.home(), path, type));
  }
  channel_context& channel = *all_.at(path);
  lock.unlock();
  if (const event_type& carried = channel.backlog->type.event; !is_same_event(&carried, type.event))
    return error{errc::invalid,
                 "this process has had a channel of " + std::string{carried.type_name} +
                     " at this path: choose another id",
                 path};
  channel.set_feed(cell_ptr{&feed});
  return {};
}

std::shared_ptr<channel_context> channel_registry::find(const std::string& path) const {
  const std::lock_guard lock{mutex_};
  const auto found = all_.find(path);
  return found == all_.end() ? nullptr : found->second;
}

std::shared_ptr<channel_context> find_channel(core& home, const cell* address) {
  if (!address || &address->home() != &home) return nullptr;
  auto channel = channel_registry::of(home).find(address->path());
  return channel && address->accepts(channel->backlog->type.event) ? channel : nullptr;
}

}  // namespace coppice::detail
