// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/key_router_private.hpp>

#include <coppice/actors/backoff.hpp>
#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/system.hpp>

#include <algorithm>
#include <unordered_set>
#include <utility>

namespace coppice::detail {

namespace {

/// The limit of one group's requests that wait for a node.
constexpr std::size_t most_waiting = 60'000;
/// The backoff between retry rounds. Its maximum is also how long an unreachable node is avoided.
constexpr backoff routing_backoff{std::chrono::milliseconds{1}, std::chrono::milliseconds{100}, 1};
/// A node that rejoins takes its keys back as requests for them arrive. The local actors of those
/// keys are passivated after this delay, when they no longer receive requests.
constexpr tick passivation_delay = 1'000;
/// How often the group checks that its always-on actors are running on the right node.
constexpr tick placement_check_interval = 10'000;
/// How often a draining node checks whether its actors have finished their work.
constexpr tick drain_poll_interval = 10;

constexpr const char* held_back_refusal =
    "the node is held back, because its build cannot read the stored data, and no other node "
    "serves the group; the request was not executed: see `coppice status`";

}  // namespace

keyed_group::router::router(keyed_group& of, bool runs_here, bool durable)
    : group_(of),
      context_(context_of(*of.cell_)),
      runs_here_(runs_here),
      durable_(durable),
      registry_(spawned(of.cell_->home(), "coppice.groups")),
      ledger_(std::make_shared<group_ledger>(of.cell_, 1)),
      pending_(std::make_shared<pending_asks_by_key>()),
      random_(static_cast<std::minstd_rand::result_type>(of.chance() ^ of.cell_->home().seed)) {
  // Keeps requests ordered even if they return to a group that has restarted meanwhile.
  order_ = std::uint64_t{of.incarnation()} << 32;
  alarm_.owner = this;
  alarm_.resume = [](waiting& w) { static_cast<alarm&>(w).owner->on_alarm(); };
  if (runs_here) all_.push_back({route_hash(context_.node)});
  if (registry_)
    registry_->send(
        new event_node<group_opened>({detail_ref::make<group_ref>(of.cell_), runs_here ? 1u : 0u,
                                      durable, of.limits_.alone, of.limits_.queue}));
}

keyed_group::router::~router() {
  alarm_.forget();
  if (group_.has_shards_) context_.stalls.update(group_.cell_->id(), {});
  for (auto& [order, x] : waiting_)
    give_up(std::move(x), errc::stopped,
            make_cause("the group ended while the request was waiting", group_.path()));
}

void keyed_group::router::refuse(request* x, errc code, std::string why) const {
  answer_failed(x, code, make_cause(std::move(why), group_.path()));
}

// ---- membership ---------------------------------------------------------------------------------

void keyed_group::router::update_nodes(group_peers&& elsewhere) {
  hold_ = elsewhere.hold;
  elsewhere_.clear();
  for (group_peer& at : elsewhere.all) {
    const std::uint64_t hash = route_hash(at.name);
    if (at.node < max_nodes_per_group) elsewhere_.push_back({std::move(at), hash});
  }
  drained_ = elsewhere.drained;
  ready_ = elsewhere.ready || !durable_;  // in-memory state does not move for a brief outage
  told_empty_ = false;
  leaving_ = elsewhere.leaving;
  withdrawn_ = elsewhere.withdrawn;
  wrong_store_ = durable_ && elsewhere.wrong_store;
  all_.clear();
  // With no other node, events wait here instead of becoming dead letters.
  if (runs_here_ && hold_ != group_hold::held_back && (!withdrawn_ || elsewhere_.empty()))
    all_.push_back({route_hash(context_.node)});
  for (const remote_group& r : elsewhere_) all_.push_back({r.hash});
  if (group_.has_shards_) publish_stalls();
  if (group_.limits_.always > 0 || hold_ == group_hold::held_back)
    passivate_remote_keys();  // they move without waiting for a request
  passivate_at_ = group_.cell_->now() + (leaving_ ? 0 : passivation_delay);
  serve();
}

void keyed_group::router::publish_stalls() const {
  shard_stalls::hosts now{.is_singleton = group_.limits_.alone};
  if (all_.size() > elsewhere_.size()) {
    now.nodes.push_back({all_.front().hash, leaving_ || !ready_});
    now.stalled.push_back(0);
  }
  for (const remote_group& r : elsewhere_) {
    now.nodes.push_back({r.hash, r.at.degraded});
    now.stalled.push_back(r.at.stalled_shards);
  }
  context_.stalls.update(group_.cell_->id(), std::move(now));
}

bool keyed_group::router::owner_of(const std::string& key, const remote_group*& owner) {
  const tick now = group_.cell_->now();
  const std::size_t others = all_.size() - elsewhere_.size();
  if (others > 0) all_[0].degraded = leaving_ || !ready_;
  for (std::size_t i = 0; i < elsewhere_.size(); ++i)
    all_[others + i].degraded = elsewhere_[i].at.degraded || elsewhere_[i].backoff_until > now;
  const std::size_t found =
      node_for(group_.limits_.alone ? group_.cell_->id() : std::string_view{key}, all_);
  if (found == no_node) return false;
  owner = found < others ? nullptr : &elsewhere_[found - others];
  return !owner || owner->backoff_until <= now;
}

// ---- incoming events ----------------------------------------------------------------------------

void keyed_group::router::take(std::string&& key, node* x, bool sent_on) {
  const bool asks = x->type->kind == node_kind::request;
  if (asks && wrong_store_)
    return refuse(static_cast<request*>(x), errc::unreachable,
                  "this node's store is not the one that the cluster uses: see `coppice status`");
  if (asks && sent_on && hold_ != group_hold::none)
    return refuse(static_cast<request*>(x), errc::moved, "the node is starting, or is held back");
  if (hold_ == group_hold::held_back && (sent_on || elsewhere_.empty())) {
    if (asks) return refuse(static_cast<request*>(x), errc::unreachable, held_back_refusal);
    group_.cell_->home().dead(dead_letter_reason::stopped, *x, group_.cell_);
    return destroy(x);
  }
  if (sent_on) {
    if (asks && leaving_ && context_.rules.refuse_while_draining)
      return refuse(static_cast<request*>(x), errc::moved, "the node is being drained");
    group_.serve(std::move(key), x);
    if (leaving_ && !passivate_at_) {
      passivate_at_ = group_.cell_->now() + drain_poll_interval;
      set_alarm();
    }
    return;
  }
  if (!asks) {
    const remote_group* owner = nullptr;
    if (!owner_of(key, owner)) {
      group_.cell_->home().dead(dead_letter_reason::stopped, *x, group_.cell_);
      return destroy(x);
    }
    if (!owner) return group_.serve(std::move(key), x);
    x->type = x->type->sent_on;
    return detail_ref::get(owner->at.group)->send(x);
  }
  // Durable groups number local requests too, so that a late one cannot follow a newer one.
  const remote_group* owner = nullptr;
  const bool tracked = durable_ || group_.limits_.alone;  // requests follow a singleton that moves
  if (!tracked && owner_of(key, owner) && !owner && !pending_->has(key))
    return group_.serve(std::move(key), x);
  auto* const r = static_cast<request*>(x);
  // A key moves only when its actor's children have finished, so they must not wait for the move.
  if (const auto local = durable_ || !r->held ? group_.all_.end() : group_.all_.find(key);
      local != group_.all_.end() && blocks_descendant(*x, *local->second.actor))
    return group_.serve(std::move(key), x);
  if (!add_asker_to_chain(r, *group_.cell_)) return;
  routed_request ask{r};
  ask.call =
      std::make_shared<pending_ask>(pending_, std::move(key), ++order_, context_.node, r->mark());
  if (group_.limits_.always > 0) ask.call->tells_key();
  if (ask.call->waiting() > 0 || !send(ask)) wait(std::move(ask));
}

/// Returns false if the request has to wait.
bool keyed_group::router::send(routed_request& x) {
  const std::string& key = x.call->key();
  const remote_group* owner = nullptr;
  if (wrong_store_ || group_.cell_->state() == cell_state::stopping || !owner_of(key, owner))
    return false;
  if (!owner && hold_ != group_hold::none) return false;
  const std::size_t to = owner ? place_of(*owner) : here;
  // Preserves a sender's order: requests in flight at another node must be answered first.
  if (context_.rules.one_place_at_a_time &&
      (!x.call->may_go_to(to) || (owner && group_.is_busy(key))))
    return false;
  std::atomic<std::uint64_t>& last = context_.last_request_id;
  const bool is_new = !x.call->has_number();
  if (is_new && durable_ && last.load(std::memory_order_relaxed) == 0) return false;
  // Only durable actors remember request ids across restarts of this node.
  x.call->goes_to(to, !is_new ? 0 : durable_ ? ++last : x.call->order());
  begin_forwarding(x, ledger_, to, durable_);
  request* const what = x.what;
  if (owner) detail_ref::get(owner->at.group)->ask(what);
  else group_.serve(std::string{key}, what);
  return true;
}

void keyed_group::router::came_back(routed_request&& x, std::size_t from_place) {
  x.call->is_with_group();
  const tick now = group_.cell_->now();
  for (remote_group& r : elsewhere_)
    if (place_of(r) == from_place && x.call->found_unreachable())
      r.backoff_until = now + routing_backoff.most.count();
  // A node that was itself cut off loses all connections at once, and should wait until it knows
  // the state of its peers.
  const bool at_once = x.call->was_lost() && x.losses == 1 && x.call->waiting() == 0;
  if (!at_once || !send(x)) wait(std::move(x));
}

// ---- waiting requests ---------------------------------------------------------------------------

void keyed_group::router::wait(routed_request&& x) {
  const auto refuse_as_full = [&](std::string why, cause_kind kind = cause_kind::none) {
    record_failure({failure_type::refusal, *group_.cell_, why});
    give_up(std::move(x), errc::overloaded, cause_of_kind(kind, std::move(why), group_.path()));
  };
  if (waiting_.size() >= most_waiting)
    return refuse_as_full(std::to_string(most_waiting) +
                          " requests are already waiting for a node: " + why_none());
  // One that may have been executed needs its retry, and its memory was in use already.
  if (!x.call->is_uncertain() && !budget_.fits(*x.what))
    return refuse_as_full(budget_.refusal_of(*x.what), budget_.kind_of_refusal(*x.what));
  ++x.call->waiting();
  const std::uint64_t order = x.call->order();
  if (!next_deadline_ || x.what->until < next_deadline_) next_deadline_ = x.what->until;
  wait_budget::share weight = budget_.take(weight_of(*x.what));
  waiting_.emplace(order, waiting_request{std::move(x), std::move(weight)});
  set_alarm();
}

void keyed_group::router::serve() {
  ledger_->awaited = !waiting_.empty();  // set before the retries, so that no reply is missed
  bool any = false;
  const tick now = group_.cell_->now();
  next_deadline_ = 0;
  std::unordered_set<const std::string*> blocked;  // keys with an earlier request still waiting
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    routed_request& x = at->second;
    const std::string* const key = &x.call->key();
    if (hold_ == group_hold::held_back && elsewhere_.empty() && !x.call->is_uncertain()) {
      --x.call->waiting();
      give_up(std::move(x), errc::unreachable, make_cause(held_back_refusal, group_.path()));
    } else if (x.what->until - 1 > now) {
      if (blocked.contains(key) || !send(x)) {
        blocked.insert(key);
        if (!next_deadline_ || x.what->until < next_deadline_) next_deadline_ = x.what->until;
        ++at;
        continue;
      }
      --x.call->waiting();
    } else {
      // Fails just before the caller's deadline, so that the caller learns the reason.
      --x.call->waiting();
      const errc code = x.call->is_uncertain() ? errc::timeout : errc::expired;
      give_up(std::move(x), code,
              make_cause("no node has served the key within the deadline: " + why_none(),
                         group_.path()));
    }
    any = true;
    at = waiting_.erase(at);
  }
  if (any) rounds_ = 0;
  set_alarm();
  tell_if_empty();
}

void keyed_group::router::set_alarm() {
  tick next = 0;
  const tick now = group_.cell_->now();
  if (!waiting_.empty()) next = now + pause_after(routing_backoff, rounds_ + 1, random_()).count();
  if (!waiting_.empty() && next_deadline_) next = std::clamp(next_deadline_ - 1, now + 1, next);
  if (passivate_at_ && (!next || passivate_at_ < next)) next = std::max(passivate_at_, now + 1);
  if (!next || (alarm_.previous && alarm_.until <= next)) return;
  alarm_.forget();
  alarm_.complete = false;
  group_.cell_->expect(alarm_, next);
}

void keyed_group::router::on_alarm() {
  ++rounds_;
  if (passivate_at_ && passivate_at_ <= group_.cell_->now()) {
    passivate_remote_keys();
    group_.start_always_on();
    if (group_.limits_.always > 0 && !passivate_at_)
      passivate_at_ = group_.cell_->now() + placement_check_interval;
  }
  serve();
}

/// Passivates the actors whose keys other nodes serve. Their timers end with them, because only the
/// sender of a request decides where a key is served.
void keyed_group::router::passivate_remote_keys() {
  passivate_at_ = 0;
  const bool is_held_back = hold_ == group_hold::held_back;
  if (elsewhere_.empty() && !is_held_back) return;
  bool any_left = false;
  group_.passivate_if([&](const std::string& key) {
    const remote_group* owner = nullptr;
    const bool leaves = leaving_ || is_held_back || (owner_of(key, owner) && owner);
    any_left = any_left || leaves;
    return leaves;
  });
  if (any_left)
    passivate_at_ = group_.cell_->now() + (leaving_ ? drain_poll_interval : passivation_delay);
}

/// On a drained node, tells the registry once the actors have ended or no node can take over.
void keyed_group::router::tell_if_empty() {
  if (!leaving_ || told_empty_ || !registry_) return;
  if (!group_.all_.empty() && !elsewhere_.empty()) return;
  told_empty_ = true;
  registry_->send(new event_node<group_emptied>({detail_ref::make<group_ref>(group_.cell_)}));
}

void keyed_group::router::report_singleton_start(bool failed) const {
  if (registry_)
    registry_->send(
        new event_node<singleton_start>({detail_ref::make<group_ref>(group_.cell_), failed}));
}

bool keyed_group::router::serves(const std::string& key) {
  const remote_group* owner = nullptr;
  return !leaving_ && !withdrawn_ && owner_of(key, owner) && !owner;
}

std::string keyed_group::router::why_none() const {
  std::string text = "nodes that run the group: " + std::to_string(all_.size());
  if (drained_ > 0) text += ", and drained: " + std::to_string(drained_);
  if (hold_ == group_hold::held_back) text += "; this node is held back";
  if (durable_ && context_.last_request_id == 0)
    text += "; the store has not answered yet, or is not the cluster's: see `coppice status`";
  return text;
}

group_state keyed_group::router::state() const {
  group_state s;
  for (std::size_t i = 0; i < ledger_->in_hand.size(); ++i)
    (i == here ? s.in_hand : s.elsewhere) += ledger_->in_hand[i];
  s.waiting = static_cast<std::uint32_t>(waiting_.size());
  ledger_->describe(s);
  return s;
}

}  // namespace coppice::detail
