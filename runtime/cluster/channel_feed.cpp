// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/detail/channel_feed.hpp>

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/deferral_scope.hpp>
#include <coppice/actors/readiness.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/runtime/cluster/channel_registry_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <cstddef>
#include <cstdint>

namespace coppice::detail {

namespace {

/// How long a new channel waits for a peer that neither answers nor refuses connections.
constexpr std::int64_t channel_meeting_ms = 3'000;
/// After an event for this many members, they run before the channel continues. Otherwise a burst
/// would allocate its copies for a whole slice of events first, and exceed the processor's cache.
constexpr std::size_t large_fanout = 256;

channel_context& channel_for(const cell& caller, const cell* feed) {
  if (this_worker.running != &caller)
    throw bad_result{error{errc::invalid,
                           "only the actor itself may call `join` and `leave`: send it a message",
                           caller.path()}};
  if (const auto channel = find_channel(caller.home(), feed)) return *channel;
  throw bad_result{error{errc::invalid,
                         "`join` and `leave` need the ref that `children::channel` has returned "
                         "in this process, but " +
                             (feed ? feed->path() + " is in another one" : "the ref is empty"),
                         caller.path()}};
}

}  // namespace

child_spec channel_spec(std::string_view id) {
  return {.id = std::string{id}, .capacity = lane::max_capacity};
}

void declare_channel(cell& feed, const event_type& event) {
  channel_registry::of(feed.home()).declare(feed, event).value();
}

void join_channel(cell& member, const cell* feed, const std::string& key) {
  channel_members& all = channel_for(member, feed).members;
  if (const auto added = attachment::of<channel_memberships>(member).add(all, key, member); !added)
    throw bad_result{error{added.error().code(), "cannot join the channel " + feed->path(),
                           member.path(), added.error().why()}};
}

void leave_channel(cell& member, const cell* feed, const std::string& key) {
  channel_members& all = channel_for(member, feed).members;
  attachment::of<channel_memberships>(member).remove(all, key);
}

void count_missed(channel_context& channel, dead_letter_reason why) noexcept {
  using enum dead_letter_reason;
  if (why == overflow || why == evicted || why == parked) channel.missed.add(1);
}

channel_fanout::channel_fanout(const actor_base& owner, member_copier copy)
    : channel_(channel_for(cell_of::get(owner), &cell_of::get(owner))),
      copy_(copy),
      feed_(cell_of::get(owner), channel_) {
  cell& here = cell_of::get(owner);
  channel_.set_feed(cell_ptr{&here});  // a subtree may get new addresses without its builder
  const cell_ptr registry = spawned(here.home(), "coppice.groups");
  if (!registry) return;
  // Until the nodes know each other's channels, an event would miss the members on other nodes.
  if (context_of(here).nodes > 1 && !channel_.has_met_peers) {
    here.listen(listening::to_interleaved);
    ready(owner, false, "is announcing the channel to the other nodes");
  }
  detail_asked::make<channel_opened>(here, registry.get(), {detail_ref::make<ref<>>(&here)},
                                     channel_meeting_ms)
      .then([this, &owner, &here](const result<done>&) {
        if (channel_.has_met_peers.exchange(true) || context_of(here).nodes <= 1) return;
        here.listen(listening::to_all);
        ready(owner);
      });
}

void channel_fanout::publish(const feed_event& event, const std::string& key, bool is_forwarded) {
  channel_.events.add(1);
  if (!is_forwarded) feed_.forward(event);
  feed_.publish(event);
  channel_.members.copy_members(key, members_);
  const deferral_scope forwarded;
  for (cell_ptr& member : members_) std::exchange(member, {})->send(copy_(event.value, channel_));
  if (members_.size() >= large_fanout) this_worker.running->go_on_later();
  members_.clear();
}

}  // namespace coppice::detail
