// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/detail/channel_feed.hpp>

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/deferral_scope.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/actors/readiness.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/runtime/cluster/channel_registry_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace coppice::detail {

namespace {

/// How long a new channel waits for a peer that neither answers nor refuses connections.
constexpr std::int64_t channel_meeting_ms = 3'000;
/// After so many envelopes, the members run before the channel continues. Otherwise a burst would
/// allocate them for a whole slice of events first, and exceed the processor's cache.
constexpr std::size_t envelopes_per_slice = 16'384;
/// How long a channel waits for a member that has a worker, and for one that has none.
constexpr std::int64_t running_member_ms = 100, queued_member_ms = 5'000;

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

child_options channel_spec(std::string_view id) {
  return {.id = std::string{id}, .capacity = lane::max_capacity};
}

void declare_channel(cell& feed, const channel_event_type& type) {
  channel_registry::of(feed.home()).declare(feed, type).value();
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

void report_channel_gap(cell& feed, bool was_forwarded) noexcept {
  if (const auto channel = find_channel(feed.home(), &feed)) channel->report_gap(!was_forwarded);
}

channel_fanout::channel_fanout(const actor_base& owner)
    : here_(cell_of::get(owner)), channel_(channel_for(here_, &here_)), feed_(here_, channel_) {
  channel_.set_feed(cell_ptr{&here_});  // a subtree may get new addresses without its builder
  meet_peers(owner);
  channel_.gaps.on_started(here_);
}

channel_fanout::~channel_fanout() { channel_.gaps.on_stopped(); }

void channel_fanout::meet_peers(const actor_base& owner) {
  const cell_ptr registry = spawned(here_.home(), "coppice.groups");
  if (!registry) return;
  // Until the nodes know each other's channels, an event would miss the members on other nodes.
  if (context_of(here_).nodes > 1 && !channel_.has_met_peers) {
    here_.listen(listening::to_interleaved);
    ready(owner, false, "is announcing the channel to the other nodes");
  }
  detail_asked::make<channel_opened>(here_, registry.get(), {detail_ref::make<ref<>>(&here_)},
                                     channel_meeting_ms)
      .then([this, &owner](const result<done>&) {
        if (channel_.has_met_peers.exchange(true) || context_of(here_).nodes <= 1) return;
        here_.listen(listening::to_all);
        ready(owner);
      });
}

void channel_fanout::publish(const feed_event& event, const std::string& key, bool is_forwarded) {
  channel_.events.add(1);
  if (!is_forwarded)
    channel_.peers.forward(channel_.backlog->type, event.value,
                           channel_.backlog->budget->allowed_bytes() / 2);
  feed_.publish(event);
  channel_.members.copy_members(key, members_);
  if (members_.empty()) return;
  sent_since_yield_ += members_.size();
  send_to_members(event.value);
  channel_.backlog->budget->enforce();
  if (!members_.empty()) return await_members();
  if (sent_since_yield_ < envelopes_per_slice) return;
  sent_since_yield_ = 0;
  here_.go_on_later();
}

void channel_fanout::on_gap() {
  channel_.gaps.on_marker();
  channel_.report_missed();  // a stream that was opened after the loss has got the events before it
}

/// Leaves the members to wait for in `members_`.
void channel_fanout::send_to_members(const void* event) {
  constexpr std::size_t lookahead = 8;  // the cells of idle members are not in the cache
  const deferral_scope forwarded;
  channel_backlog& backlog = *channel_.backlog;
  channel_backlog::shared_event* const shared = backlog.share(event, members_.size());
  const bool is_memory_short = backlog.is_memory_short();
  // The budget does not count the channel's own mailbox, so waiting must not make that large.
  const bool may_wait =
      here_.depth() * (shared->bytes + block_step) < backlog.budget->allowed_bytes() / 2;
  for (std::size_t i = 0; i < members_.size(); ++i) {
    if (i + lookahead < members_.size()) __builtin_prefetch(&members_[i + lookahead]->actor(), 1);
    if (!channel_member::send(members_[i], shared, is_memory_short) || !may_wait)
      members_[i].reset();
  }
  std::erase(members_, nullptr);
}

void channel_fanout::await_members() {
  here_.listen(listening::to_interleaved);
  waits_until_ = here_.deadline_in(queued_member_ms);
  arm_timer();
  const auto end_wait = [this, number = ended_waits_] {
    if (number == ended_waits_) resume();
  };
  const std::shared_ptr<const void> token{
      nullptr, [feed = incarnation_ref{here_}, end_wait](const void*) { feed.post(end_wait); }};
  for (const auto& member : members_) member->probe(token);
}

void channel_fanout::arm_timer() {
  timer_ = here_.arm_timer({}, running_member_ms, 0, new event_node<channel_wait_due>({}), nullptr);
}

void channel_fanout::on_wait_due() {
  if (here_.now() < waits_until_ && std::ranges::any_of(members_, &channel_member::awaits_worker))
    arm_timer();
  else resume();
}

void channel_fanout::resume() {
  ++ended_waits_;
  sent_since_yield_ = 0;
  members_.clear();
  here_.cancel_timer(timer_);
  here_.listen(listening::to_all);
}

}  // namespace coppice::detail
