// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/key_router_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/detail/postponable.hpp>
#include <coppice/actors/system.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

using route_kind = placement::destination::kind;

placement_kind kind_of(const keyed_limits& limits, bool durable) {
  using enum placement_kind;
  if (limits.alone) return durable ? durable_singleton : plain_singleton;
  return durable ? durable_keys : plain_keys;
}

/// How many messages a key may have in flight when a one-way message is sent, if the group has
/// `in_group` of those. Each takes memory here, and an entry in the actor's record. A few slow keys
/// never stop the others.
std::uint32_t one_way_window(std::uint32_t in_group) noexcept {
  constexpr std::uint32_t most_for_key = 1'024, most_for_group = 32'768, share = 8;
  const std::uint32_t free = most_for_group - std::min(in_group, most_for_group);
  return std::clamp<std::uint32_t>(free / share, 1, most_for_key);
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
      placed_(*of.cell_, *this, kind_of(of.limits_, durable), runs_here),
      random_(static_cast<std::minstd_rand::result_type>(of.chance() ^ of.cell_->home().seed)) {
  // Keeps requests ordered even if they return to a group that has restarted meanwhile.
  order_ = std::uint64_t{of.incarnation()} << 32;
  pending_->keeps_order = context_.rules.one_place_at_a_time;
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
  for (auto& [key, q] : queues_) {
    // The local actors have ended, and the message is better out of order than lost.
    const placement::destination route = rules().route_onward(key, now());
    const bool has_node = route.what == route_kind::send || route.what == route_kind::moving;
    for (auto& [order, x] : q.messages) {
      if (!x.event)
        give_up(std::move(x), errc::stopped,
                make_cause("the group ended while the request was waiting", group_.path()));
      else if (has_node && route.node != placement::here) forward_event(x.event, route.node, true);
      else discard(x.event, dead_letter_reason::stopped, *group_.cell_);
    }
  }
}

void keyed_group::router::refuse(request* x, errc code, std::string why) const {
  answer_failed(x, code, make_cause(std::move(why), group_.path()));
}

// ---- incoming events ----------------------------------------------------------------------------

void keyed_group::router::take(std::string&& key, node* x, forwarding how) {
  const bool sent_on = how != forwarding::none;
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
  if (sent_on) accept(std::move(key), x, how == forwarding::held);
  else if (asks) take_request(std::move(key), static_cast<request*>(x));
  else take_event(std::move(key), x, false);
}

void keyed_group::router::take_event(std::string&& key, node* x, bool was_held) {
  if (!is_waiting(key) && send_event(key, x, ++order_, was_held)) return;
  auto weight = held_.add(x);
  if (!weight) return;
  was_held = was_held || rules().route(key, now()).what != route_kind::send;
  enqueue(key, ++order_, {{}, x, std::move(*weight), was_held});
}

/// Returns false if the message has to wait.
bool keyed_group::router::send_event(const std::string& key, node* x, std::uint64_t order,
                                     bool was_held) {
  if (!durable_ || !context_.rules.number_one_way_messages) {
    const auto [what, to] = rules().route(key, now());
    if (what != route_kind::send) return false;
    if (to == placement::here) group_.serve(std::string{key}, x, was_held);
    else forward_event(x, to, was_held);
    return true;
  }
  routed_request carried{.call =
                             std::make_shared<pending_ask>(pending_, key, order, context_.node)};
  if (!carried.call->fits_window(one_way_window(ledger_->one_way)) ||
      carried.call->backoff_until() > now())
    return false;
  const std::optional<std::uint32_t> to = destination_of(carried);
  if (!to) return false;
  carried.what = make_one_way_request(x, ledger_);
  if (group_.limits_.always > 0) carried.call->tells_key();
  if (was_held) carried.call->note_wait();
  send_to(carried, *to);
  return true;
}

void keyed_group::router::forward_event(node* x, std::uint32_t to, bool was_held) {
  mark_forwarded(*x, was_held);
  if (was_held) placed_.group_on(to)->admit(x);
  else placed_.group_on(to)->send(x);
}

void keyed_group::router::take_request(std::string&& key, request* x) {
  // Durable groups number local requests too, so that a late one cannot follow a newer one.
  // Requests follow a singleton that moves, and so do postponed ones a key.
  const bool tracked = durable_ || group_.limits_.alone || is_postponable(*x->type->event);
  if (!tracked && !is_waiting(key))
    if (const auto to = rules().route(key, now());
        to.what == route_kind::send && to.node == placement::here && !pending_->has(key))
      return group_.serve(std::move(key), x, false);
  // An actor that is ending waits for its children, so they must not wait for its move.
  if (const auto local = durable_ || !x->held ? group_.all_.end() : group_.all_.find(key);
      local != group_.all_.end() && local->second.leaving && is_callback(*x, *local->second.actor))
    return group_.serve(std::move(key), x, false);
  if (!add_asker_to_chain(x, *group_.cell_)) return;
  routed_request ask{x};
  ask.call =
      std::make_shared<pending_ask>(pending_, std::move(key), ++order_, context_.node, x->mark());
  if (group_.limits_.always > 0) ask.call->tells_key();
  if (is_waiting(ask.call->key()) || !send(ask)) wait(std::move(ask));
}

/// The placeholder keeps the order, so the request may wait behind newer ones. It gets its order as
/// its id, which only a plain actor's request can lack.
moving_item keyed_group::router::adopt(const std::string& key, request* x) {
  moving_item placeholder{moved_kind::placeholder, nullptr, context_.node, x->until, ++order_};
  if (!add_asker_to_chain(x, *group_.cell_)) return placeholder.at = 0, placeholder;
  if (durable_) placeholder.at = 0;
  routed_request ask{x};
  ask.call = std::make_shared<pending_ask>(pending_, key, order_, context_.node, x->mark());
  ask.call->tells_key();
  ask.call->note_wait();
  enqueue(key, order_, {std::move(ask)});
  return placeholder;
}

/// Nothing: the request has to wait.
std::optional<std::uint32_t> keyed_group::router::destination_of(const routed_request& x) {
  if (wrong_store_ || group_.cell_->state() == cell_state::stopping) return std::nullopt;
  const auto [what, to] = rules().route(x.call->key(), now());
  if (what != route_kind::send || (to == placement::here && hold_ != group_hold::none))
    return std::nullopt;
  // Preserves a sender's order: requests in flight at another node must be answered first.
  if (context_.rules.one_place_at_a_time && !x.call->may_go_to(to)) return std::nullopt;
  if (x.losses > 0 && !placed_.has_survived(to)) return std::nullopt;
  if (!x.call->has_number() && durable_ &&
      context_.last_request_id.load(std::memory_order_relaxed) == 0)
    return std::nullopt;
  return to;
}

/// Returns false if the request has to wait.
bool keyed_group::router::send(routed_request& x) {
  const std::optional<std::uint32_t> to = destination_of(x);
  if (to) send_to(x, *to);
  return to.has_value();
}

void keyed_group::router::send_to(routed_request& x, std::uint32_t to) {
  const bool is_new = !x.call->has_number();
  // An instance that has started here during a failure may have missed the last scan.
  if (const std::string& key = x.call->key(); durable_ && to != placement::here &&
                                              !group_.limits_.alone && group_.all_.contains(key) &&
                                              !moves_.contains(key))
    note_forwarded(key);
  // Only durable actors remember request ids across restarts of this node.
  x.call->goes_to(to,
                  !is_new    ? 0
                  : durable_ ? ++context_.last_request_id
                             : x.call->order(),
                  now(), x.what->one_way);
  begin_forwarding(x, ledger_, to, durable_);
  if (to == placement::here)
    group_.serve(std::string{x.call->key()}, x.what, x.call->mark().was_held);
  else if (is_new) placed_.group_on(to)->send(x.what);
  else placed_.group_on(to)->admit(x.what);
}

void keyed_group::router::came_back(routed_request&& x, std::size_t from_place) {
  x.call->is_with_group();
  if (x.call->was_lost()) x.forget_arrival();
  const bool is_unreachable = from_place != placement::here && x.call->found_unreachable();
  if (is_unreachable)
    rules().avoid(static_cast<std::uint32_t>(from_place),
                  now() + routing_backoff.max_delay.count());
  else x.call->back_off(now());
  if (x.call->was_lost() && x.losses > 0) placed_.note_loss();
  // A node that was itself cut off loses all connections at once, and should wait until it knows
  // the state of its peers.
  const bool at_once = x.call->was_lost() && x.losses <= 1 && !is_waiting(x.call->key());
  if (!at_once || !send(x)) wait(std::move(x));
}

std::string keyed_group::router::why_none(const std::string& key) {
  std::string text = "nodes that run the group: " + std::to_string(rules().candidates().size());
  if (drained_ > 0) text += ", and drained: " + std::to_string(drained_);
  if (hold_ == group_hold::held_back) text += "; this node is held back";
  const route_kind route = rules().route(key, now()).what;
  if (route == route_kind::meeting) text += "; this node is still waiting to hear from its peers";
  if (route == route_kind::moving) text += "; the actor is moving";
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
  s.waiting = static_cast<std::uint32_t>(deadlines_.size() + held_.size());
  moves_.describe(s);
  ledger_->describe(s);
  return s;
}

}  // namespace coppice::detail
