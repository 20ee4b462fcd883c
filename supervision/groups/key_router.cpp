// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/key_router_private.hpp>

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/detail/postponable.hpp>
#include <coppice/actors/retry.hpp>
#include <coppice/actors/system.hpp>

#include <algorithm>
#include <unordered_map>
#include <utility>

namespace coppice::detail {

namespace {

using route_kind = placement::destination::kind;

/// The limit of one group's requests that wait for a node.
constexpr std::size_t most_waiting = 60'000;
/// The backoff between retry rounds. Its maximum is also how long an unreachable node is avoided.
constexpr retry_options routing_backoff{std::chrono::milliseconds{1},
                                        std::chrono::milliseconds{100}, 1};
/// How long a request waits for a moving key's successor, before it is offered to the old actor.
constexpr tick successor_wait_ms = 300;

constexpr const char* held_back_refusal =
    "the node is held back, because its build cannot read the stored data or its peers speak "
    "another protocol, and no other node serves the group; the request was not executed: see "
    "`coppice status`";

placement_kind kind_of(const keyed_limits& limits, bool durable) {
  using enum placement_kind;
  if (limits.alone) return durable ? durable_singleton : plain_singleton;
  return durable ? durable_keys : plain_keys;
}

}  // namespace

keyed_group::router::router(keyed_group& of, bool runs_here, bool durable)
    : group_(of),
      context_(context_of(*of.cell_)),
      runs_here_(runs_here),
      durable_(durable),
      registry_(spawned(of.cell_->home(), "coppice.groups")),
      ledger_(std::make_shared<group_ledger>(of.cell_, 1)),
      pending_(std::make_shared<pending_asks_by_key>()),
      placed_(*of.cell_, *this, kind_of(of.limits_, durable), runs_here, child_options{}.shutdown),
      random_(static_cast<std::minstd_rand::result_type>(of.chance() ^ of.cell_->home().seed)) {
  // Keeps requests ordered even if they return to a group that has restarted meanwhile.
  order_ = std::uint64_t{of.incarnation()} << 32;
  alarm_.owner = this;
  alarm_.resume = [](waiting& w) { static_cast<alarm&>(w).owner->on_alarm(); };
  if (registry_)
    registry_->send(new event_node<group_opened>(
        {detail_ref::make<group_ref>(of.cell_), runs_here ? 1u : 0u, durable, of.limits_.alone,
         of.limits_.queue, 0, runs_here ? of.limits_.rank : 0}));
  else schedule_scan(0);
}

keyed_group::router::~router() {
  alarm_.forget();
  count_departing_singleton(false);
  if (group_.has_shards_) context_.stalls.update(group_.cell_->id(), {});
  for (auto& [order, x] : waiting_) {
    if (!x.event) {
      give_up(std::move(x), errc::stopped,
              make_cause("the group ended while the request was waiting", group_.path()));
      continue;
    }
    // The local actors have ended. Another node's old actor takes the message as accepted work.
    auto to = rules().keeper_of(x.call->key());
    if (!to) to = rules().owner_of(x.call->key(), now());
    if (to && *to != placement::here) forward_event(x.call->key(), x.event, *to);
    else discard(x.event, dead_letter_reason::stopped, *group_.cell_);
  }
}

void keyed_group::router::refuse(request* x, errc code, std::string why) const {
  answer_failed(x, code, make_cause(std::move(why), group_.path()));
}

bool keyed_group::router::has_messages_to_finish() const {
  if ((leaving_ || !runs_here_) && group_.cell_->depth() > 0) return true;
  if (!departures_.empty() || (!rules().has_successor() && rules().knows_hosts())) return false;
  return std::ranges::any_of(waiting_, [this](const auto& each) {
    return each.second.event && !rules().keeper_of(each.second.call->key());
  });
}

// ---- incoming events ----------------------------------------------------------------------------

void keyed_group::router::take(std::string&& key, node* x, bool sent_on) {
  const bool asks = x->type->kind == node_kind::request;
  if (asks && wrong_store_)
    return refuse(static_cast<request*>(x), errc::unreachable,
                  "this node's store is not the one that the cluster uses: see `coppice status`");
  if (asks && sent_on && hold_ != group_hold::none)
    return refuse(static_cast<request*>(x), errc::moved, "the node is starting, or is held back");
  if (is_refusing() || (sent_on && hold_ == group_hold::held_back)) {
    if (asks) return refuse(static_cast<request*>(x), errc::unreachable, held_back_refusal);
    return discard(x, dead_letter_reason::stopped, *group_.cell_);
  }
  if (sent_on) accept(std::move(key), x);
  else if (asks) take_request(std::move(key), static_cast<request*>(x));
  else take_event(std::move(key), x);
}

placement::destination keyed_group::router::route_of(const std::string& key) {
  const placement::destination to = rules().route(key, now());
  const bool is_local = to.what == route_kind::send && to.node == placement::here;
  return is_local && spares_singleton() ? placement::destination{route_kind::moving} : to;
}

void keyed_group::router::take_event(std::string&& key, node* x, bool is_older) {
  // A durable actor's requests can wait for a whole partition, so one-way messages overtake them.
  const bool may_queue = durable_ ? held_events_ > 0 : !waiting_.empty();
  if ((!may_queue || !pending_->is_waiting(key)) && !offered_.contains(key))
    if (const auto to = route_of(key); to.what == route_kind::send) {
      if (to.node == placement::here) return group_.serve(std::move(key), x);
      return forward_event(key, x, to.node);
    }
  if (!budget_.fits(weight_of(*x)) ||
      (held_events_ >= max_held_events && !held_reserve_.admits(*group_.cell_->home().reserve, *x)))
    return discard(x, dead_letter_reason::overflow, *group_.cell_);
  waiting_message held{{}, x, now(), budget_.take(weight_of(*x))};
  const std::uint64_t order = is_older ? ++older_order_ : ++order_;
  held.call = std::make_shared<pending_ask>(pending_, std::move(key), order, context_.node);
  ++held.call->waiting();
  ++held_events_;
  waiting_.emplace(order, std::move(held));
  set_alarm();
}

void keyed_group::router::forward_event(const std::string& key, node* x, std::uint32_t to) {
  if (to == placement::here) return group_.serve(std::string{key}, x);
  x->type = x->type->sent_on;
  deliver(*placed_.use(to), x);
}

void keyed_group::router::deliver(cell& to, node* x) const {
  if (rules().expects_backlog(now())) to.send_backlog(x);
  else to.send(x);
}

void keyed_group::router::take_request(std::string&& key, request* x) {
  // Durable groups number local requests too, so that a late one cannot follow a newer one.
  // Requests follow a singleton that moves, and so do postponed ones a key.
  const bool tracked = durable_ || group_.limits_.alone || is_postponable(*x->type->event);
  if (!tracked)
    if (const auto to = rules().route(key, now());
        to.what == route_kind::send && to.node == placement::here && !pending_->has(key))
      return group_.serve(std::move(key), x);
  // A key moves only when its actor's children have finished, so they must not wait for the move.
  if (const auto local = durable_ || !x->held ? group_.all_.end() : group_.all_.find(key);
      local != group_.all_.end() && is_callback(*x, *local->second.actor))
    return group_.serve(std::move(key), x);
  if (!add_asker_to_chain(x, *group_.cell_)) return;
  routed_request ask{x};
  ask.call =
      std::make_shared<pending_ask>(pending_, std::move(key), ++order_, context_.node, x->mark());
  if (group_.limits_.always > 0) ask.call->tells_key();
  if (ask.call->waiting() > 0 || !send(ask)) wait(std::move(ask));
}

/// Returns false if the request has to wait.
bool keyed_group::router::send(routed_request& x) {
  const std::string& key = x.call->key();
  if (wrong_store_ || group_.cell_->state() == cell_state::stopping) return false;
  const placement::destination to = route_of(key);
  if (to.what != route_kind::send) return false;
  if (to.node == placement::here) return hold_ == group_hold::none && forward(x, to.node);
  // Without a hand-over, the old actor may still have earlier messages of the same sender. A
  // substitute that only other nodes keep busy has none, and may never become idle.
  if (context_.rules.one_place_at_a_time && !rules().hands_over() &&
      group_.is_busy(key, durable_)) {
    awaits_reply_ = true;
    return false;
  }
  return forward(x, to.node);
}

bool keyed_group::router::forward(routed_request& x, std::uint32_t to, bool is_offer) {
  // Preserves a sender's order: requests in flight at another node must be answered first.
  if (context_.rules.one_place_at_a_time &&
      !(is_offer ? x.call->may_be_offered_to(to) : x.call->may_go_to(to))) {
    awaits_reply_ = true;
    return false;
  }
  if (x.losses > 0 && !placed_.has_survived(to)) return false;
  std::atomic<std::uint64_t>& last = context_.last_request_id;
  const bool is_new = !x.call->has_number();
  if (is_new && durable_ && last.load(std::memory_order_relaxed) == 0) return false;
  // Only durable actors remember request ids across restarts of this node.
  x.call->goes_to(to, !is_new ? 0 : durable_ ? ++last : x.call->order());
  x.call->set_offer(is_offer);
  begin_forwarding(x, ledger_, to, durable_);
  request* const what = x.what;
  if (to != placement::here) {
    deliver(*placed_.use(to), what);
    return true;
  }
  if (!durable_ && departures_.contains(x.call->key()))
    departures_.add_late_request(x.call->key(), *what);
  group_.serve(std::string{x.call->key()}, what);
  return true;
}

/// A departing actor may wait for a reply that depends on a request to its own key. That request
/// must not wait for the successor. The old actor's node refuses it while a handler is running.
bool keyed_group::router::send_to_old_actor(waiting_message& x, bool overtakes_events) {
  const tick patience = overtakes_events
                            ? std::min((x.what->until - x.since) / 2, placement::patience_ms)
                            : successor_wait_ms;
  const std::string& key = x.call->key();
  if (now() - x.since < patience || group_.limits_.alone ||
      rules().route(key, now()).what != route_kind::moving)
    return false;
  if (departures_.contains(key))
    return departures_.accepts_late_request(key, *x.what) && forward(x, placement::here, true);
  const auto keeper = rules().keeper_of(key);
  if (!keeper || !forward(x, *keeper, true)) return false;
  offered_[key] = x.call;
  return true;
}

void keyed_group::router::came_back(routed_request&& x, std::size_t from_place) {
  x.call->is_with_group();
  rounds_ = 0;  // the key's other requests may have waited for this one
  if (from_place != placement::here && x.call->found_unreachable())
    rules().avoid(static_cast<std::uint32_t>(from_place),
                  now() + routing_backoff.max_delay.count());
  if (x.call->was_lost() && x.losses > 0) placed_.note_loss();
  // A node that was itself cut off loses all connections at once, and should wait until it knows
  // the state of its peers.
  const bool at_once = x.call->was_lost() && x.losses <= 1 && x.call->waiting() == 0;
  if (!at_once || !send(x)) wait(std::move(x));
}

// ---- waiting messages ---------------------------------------------------------------------------

void keyed_group::router::wait(routed_request&& x) {
  const auto refuse_as_full = [&](std::string why, cause_kind kind = cause_kind::none) {
    record_failure({failure_type::refusal, *group_.cell_, why});
    give_up(std::move(x), errc::overloaded, cause_of_kind(kind, std::move(why), group_.path()));
  };
  if (waiting_.size() - held_events_ >= most_waiting)
    return refuse_as_full(std::to_string(most_waiting) +
                          " requests are already waiting for a node: " + why_none(x.call->key()));
  // One that may have been executed needs its retry, and its memory was in use already.
  if (!x.call->is_uncertain() && !budget_.fits(*x.what))
    return refuse_as_full(budget_.refusal_of(*x.what), budget_.kind_of_refusal(*x.what));
  ++x.call->waiting();
  const std::uint64_t order = x.call->order();
  if (!next_deadline_ || x.what->until < next_deadline_) next_deadline_ = x.what->until;
  wait_budget::share weight = budget_.take(weight_of(*x.what));
  waiting_.emplace(order, waiting_message{std::move(x), nullptr, now(), std::move(weight)});
  set_alarm();
}

/// These two return false if the message keeps waiting.
bool keyed_group::router::serve_request(waiting_message& x, blocker earlier) {
  const bool is_refused = is_refusing() && !x.call->is_uncertain();
  if (!is_refused && x.what->until - 1 > now()) {
    const tick until = x.what->until;
    const bool is_sent =
        (earlier == blocker::none && send(x)) ||
        (earlier != blocker::request && send_to_old_actor(x, earlier == blocker::events));
    if (!is_sent) {
      if (!next_deadline_ || until < next_deadline_) next_deadline_ = until;
      return false;
    }
    --x.call->waiting();
    return true;
  }
  --x.call->waiting();
  // Fails just before the caller's deadline, so that the caller learns the reason.
  const errc code = is_refused               ? errc::unreachable
                    : x.call->is_uncertain() ? errc::timeout
                                             : errc::expired;
  cause_ptr why = make_cause(
      is_refused ? held_back_refusal
                 : "no node has served the key within the deadline: " + why_none(x.call->key()),
      group_.path());
  give_up(std::move(x), code, std::move(why));
  return true;
}

bool keyed_group::router::serve_event(waiting_message& x, bool is_blocked) {
  const placement::destination to = route_of(x.call->key());
  if (is_refusing() ||
      (to.what == route_kind::no_host && now() - x.since >= event_wait_for_host_ms))
    discard(x.event, dead_letter_reason::stopped, *group_.cell_);
  else if (is_blocked || to.what != route_kind::send ||
           group_.cell_->state() == cell_state::stopping ||
           (offered_.contains(x.call->key()) && !x.call->may_go_to(to.node)))
    return false;
  else forward_event(x.call->key(), x.event, to.node);
  --x.call->waiting();
  held_reserve_.settle(--held_events_, max_held_events);
  return true;
}

void keyed_group::router::serve() {
  ledger_->awaited = !waiting_.empty();  // set before the retries, so that no reply is missed
  std::erase_if(offered_, [](const auto& each) { return each.second.expired(); });
  awaits_reply_ = false;
  bool any = false;
  next_deadline_ = 0;
  std::unordered_map<const std::string*, blocker> blocked;
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    waiting_message& x = at->second;
    const std::string* const key = &x.call->key();
    const auto found = blocked.find(key);
    const blocker earlier = found == blocked.end() ? blocker::none : found->second;
    if (x.event ? serve_event(x, earlier != blocker::none) : serve_request(x, earlier)) {
      any = true;
      at = waiting_.erase(at);
    } else {
      blocked[key] = std::max(earlier, x.event ? blocker::events : blocker::request);
      ++at;
    }
  }
  // During a hand-over, each reply for another key would otherwise cost a pass over the queue.
  if (!awaits_reply_) ledger_->awaited = false;
  if (any) rounds_ = 0;
  set_alarm();
  tell_if_empty();
}

void keyed_group::router::set_alarm() {
  tick next = 0;
  const tick at = now();
  if (!waiting_.empty()) next = at + pause_after(routing_backoff, rounds_ + 1, random_()).count();
  if (!waiting_.empty() && next_deadline_)
    next = std::max(std::min(next_deadline_ - 1, next), at + 1);
  for (const tick due : {scan_at_, review_at_})
    if (due && (!next || due < next)) next = std::max(due, at + 1);
  if (!next || (alarm_.previous && alarm_.until <= next)) return;
  alarm_.forget();
  alarm_.complete = false;
  group_.cell_->expect(alarm_, next);
}

void keyed_group::router::on_alarm() {
  ++rounds_;
  if ((scan_at_ && scan_at_ <= now()) || (review_at_ && review_at_ <= now())) review();
  serve();
}

std::string keyed_group::router::why_none(const std::string& key) {
  std::string text = "nodes that run the group: " + std::to_string(rules().candidates().size());
  if (drained_ > 0) text += ", and drained: " + std::to_string(drained_);
  if (hold_ == group_hold::held_back) text += "; this node is held back";
  const route_kind route = rules().route(key, now()).what;
  if (spares_singleton()) text += "; the singleton's subtree cannot start on this node";
  if (route == route_kind::meeting) text += "; this node is still waiting to hear from its peers";
  if (route == route_kind::moving) text += "; the actor is moving, and has not finished its work";
  if (route == route_kind::vacant && group_.limits_.alone && !durable_)
    text += "; no node that this one reaches holds the singleton's lease";
  if (durable_ && context_.last_request_id == 0)
    text += "; the store has not answered yet, or is not the cluster's: see `coppice status`";
  return text;
}

group_state keyed_group::router::state() const {
  group_state s;
  for (std::size_t i = 0; i < ledger_->in_hand.size(); ++i)
    (i == placement::here ? s.in_hand : s.elsewhere) += ledger_->in_hand[i];
  s.waiting = static_cast<std::uint32_t>(waiting_.size());
  ledger_->describe(s);
  return s;
}

}  // namespace coppice::detail
