// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/key_router_private.hpp>

#include <coppice/actors/backoff.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/system.hpp>

#include <algorithm>
#include <unordered_set>
#include <utility>

namespace coppice::detail {

namespace {

/// Asks of one group that wait for somebody to serve them.
constexpr std::size_t most_waiting = 60'000;
/// Between two rounds of trying, and how long a node is left alone that has refused.
constexpr backoff pauses{std::chrono::milliseconds{1}, std::chrono::milliseconds{100}, 1};
/// A node that has come back takes its keys over as they are asked for. What they have left behind
/// is put away later, when nobody asks for it here any more.
constexpr tick put_away_after = 1'000;
/// Whether those that always run do so, on the right node.
constexpr tick look_after = 10'000;
/// While this node leaves it is looked at so often whether its actors have done their work.
constexpr tick leaving_glance = 10;

}  // namespace

keyed_group::desk::desk(keyed_group& of, bool runs_here, bool durable)
    : group_(of),
      context_(context_of(*of.cell_)),
      runs_here_(runs_here),
      durable_(durable),
      register_(spawned(of.cell_->home(), "coppice.groups")),
      ledger_(std::make_shared<group_ledger>(of.cell_, 1)),
      book_(std::make_shared<pending_asks_by_key>()),
      chance_(static_cast<std::minstd_rand::result_type>(of.chance() ^ of.cell_->home().seed)) {
  // What comes back to a group that has been restarted meanwhile has an order, too.
  order_ = std::uint64_t{of.incarnation()} << 32;
  alarm_.owner = this;
  alarm_.resume = [](waiting& w) { static_cast<alarm&>(w).owner->on_alarm(); };
  if (runs_here) all_.push_back({route_hash(context_.node)});
  if (register_)
    register_->send(
        new event_node<group_opened>({detail_ref::make<group_ref>(of.cell_), runs_here ? 1u : 0u,
                                      durable, of.limits_.alone, of.limits_.queue}));
}

keyed_group::desk::~desk() {
  alarm_.forget();
  for (auto& [order, x] : waiting_)
    give_up(std::move(x), errc::stopped,
            make_cause("the group ended while the ask waited", group_.path()));
}

void keyed_group::desk::refuse(request* x, errc code, std::string why) const {
  answer_failed(x, code, make_cause(std::move(why), group_.path()));
}

// ---- who is there -------------------------------------------------------------------------------

void keyed_group::desk::hear(group_places&& elsewhere) {
  elsewhere_.clear();
  for (group_place& at : elsewhere.all) {
    const std::uint64_t hash = route_hash(at.name);
    if (at.node < most_places) elsewhere_.push_back({std::move(at), hash});
  }
  drained_ = elsewhere.drained;
  ready_ = elsewhere.ready || !durable_;  // what is in memory does not move for a moment's sake
  told_empty_ = false;
  leaving_ = elsewhere.leaving;
  withdrawn_ = elsewhere.withdrawn;
  wrong_store_ = durable_ && elsewhere.wrong_store;
  all_.clear();
  // With no other node, events wait here instead of becoming dead letters.
  if (runs_here_ && (!withdrawn_ || elsewhere_.empty()))
    all_.push_back({route_hash(context_.node)});
  for (const remote_group& r : elsewhere_) all_.push_back({r.hash});
  if (group_.limits_.always > 0) put_away_others();  // they do not wait to be asked
  put_away_at_ = group_.cell_->now() + (leaving_ ? 0 : put_away_after);
  serve();
}

bool keyed_group::desk::owner_of(const std::string& key, const remote_group*& owner) {
  const tick now = group_.cell_->now();
  const std::size_t others = all_.size() - elsewhere_.size();
  if (others > 0) all_[0].doubtful = leaving_ || !ready_;
  for (std::size_t i = 0; i < elsewhere_.size(); ++i)
    all_[others + i].doubtful = elsewhere_[i].at.doubtful || elsewhere_[i].rests_until > now;
  const std::size_t found =
      node_for(group_.limits_.alone ? group_.cell_->id() : std::string_view{key}, all_);
  if (found == no_node) return false;
  owner = found < others ? nullptr : &elsewhere_[found - others];
  return !owner || owner->rests_until <= now;
}

// ---- what comes ---------------------------------------------------------------------------------

void keyed_group::desk::take(std::string&& key, node* x, bool sent_on) {
  const bool asks = x->type->kind == node_kind::request;
  if (asks && wrong_store_)
    return refuse(static_cast<request*>(x), errc::unreachable,
                  "this node's store is not the one that the cluster uses: see `coppice status`");
  if (sent_on) {
    if (asks && leaving_ && context_.rules.refuse_while_draining)
      return refuse(static_cast<request*>(x), errc::moved, "the node is being drained");
    group_.serve(std::move(key), x);
    if (leaving_ && !put_away_at_) {
      put_away_at_ = group_.cell_->now() + leaving_glance;
      set_alarm();
    }
    return;
  }
  if (!asks) {
    const remote_group* owner = nullptr;
    if (!owner_of(key, owner)) {
      group_.cell_->home().dead(dead_letter_reason::stopped, x->type->event, group_.cell_);
      return destroy(x);
    }
    if (!owner) return group_.serve(std::move(key), x);
    x->type = x->type->sent_on;
    return detail_ref::get(owner->at.group)->send(x);
  }
  // Only what is kept is numbered here, too: a late ask of this node's must not follow a newer one.
  const remote_group* owner = nullptr;
  const bool tracked = durable_ || group_.limits_.alone;  // requests follow a singleton that moves
  if (!tracked && owner_of(key, owner) && !owner && !book_->has(key))
    return group_.serve(std::move(key), x);
  auto* const r = static_cast<request*>(x);
  if (r->held && r->asker()) {  // for whom the one that is asked is going to wait, too
    chain_link* const chain = chain_behind(*r);
    if (!chain) return refuse(r, errc::cycle, "a chain of more than 64 asks");
    chain_link::release(std::exchange(r->chain, chain));
  }
  open_ask ask{r};
  ask.call =
      std::make_shared<pending_ask>(book_, std::move(key), ++order_, context_.node, r->mark());
  if (group_.limits_.always > 0) ask.call->tells_key();
  if (ask.call->waiting() > 0 || !send(ask)) wait(std::move(ask));
}

/// False: it has to wait.
bool keyed_group::desk::send(open_ask& x) {
  const std::string& key = x.call->key();
  const remote_group* owner = nullptr;
  if (wrong_store_ || group_.cell_->state() == cell_state::stopping || !owner_of(key, owner))
    return false;
  const std::size_t to = owner ? place_of(*owner) : here;
  // One sender's asks keep their order: what others have been given is answered first.
  if (context_.rules.one_place_at_a_time &&
      (!x.call->may_go_to(to) || (owner && group_.is_at_work(key))))
    return false;
  std::atomic<std::uint64_t>& last = context_.last_request_id;
  const bool is_new = !x.call->has_number();
  if (is_new && durable_ && last.load(std::memory_order_relaxed) == 0) return false;
  // Only durable actors remember numbers, beyond this node's life.
  x.call->goes_to(to, !is_new ? 0 : durable_ ? ++last : x.call->order());
  begin_forwarding(x, ledger_, to, durable_);
  request* const what = x.what;
  if (owner) detail_ref::get(owner->at.group)->ask(what);
  else group_.serve(std::string{key}, what);
  return true;
}

void keyed_group::desk::came_back(open_ask&& x, std::size_t from_place) {
  const tick now = group_.cell_->now();
  for (remote_group& r : elsewhere_)
    if (place_of(r) == from_place && x.call->found_nobody())
      r.rests_until = now + pauses.most.count();
  // Who was away itself loses all connections at once, and had better wait until it knows.
  const bool at_once = x.call->was_lost() && x.losses == 1 && x.call->waiting() == 0;
  if (!at_once || !send(x)) wait(std::move(x));
}

// ---- what waits ---------------------------------------------------------------------------------

void keyed_group::desk::wait(open_ask&& x) {
  if (waiting_.size() >= most_waiting) {
    return give_up(std::move(x), errc::overloaded,
                   make_cause(std::to_string(most_waiting) +
                                  " asks wait for a node that serves them: " + why_none(),
                              group_.path()));
  }
  ++x.call->waiting();
  const std::uint64_t order = x.call->order();
  if (!next_deadline_ || x.what->until < next_deadline_) next_deadline_ = x.what->until;
  waiting_.emplace(order, std::move(x));
  set_alarm();
}

void keyed_group::desk::serve() {
  ledger_->awaited = !waiting_.empty();  // before they are tried, so that no answer is missed
  bool any = false;
  const tick now = group_.cell_->now();
  next_deadline_ = 0;
  std::unordered_set<const std::string*> blocked;  // keys of which one still waits
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    open_ask& x = at->second;
    const std::string* const key = &x.call->key();
    if (x.what->until - 1 > now) {
      if (blocked.contains(key) || !send(x)) {
        blocked.insert(key);
        if (!next_deadline_ || x.what->until < next_deadline_) next_deadline_ = x.what->until;
        ++at;
        continue;
      }
      --x.call->waiting();
    } else {
      // A moment before its asker gives up, who so learns why.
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

void keyed_group::desk::set_alarm() {
  tick next = 0;
  const tick now = group_.cell_->now();
  if (!waiting_.empty()) next = now + pause_after(pauses, rounds_ + 1, chance_()).count();
  if (!waiting_.empty() && next_deadline_) next = std::clamp(next_deadline_ - 1, now + 1, next);
  if (put_away_at_ && (!next || put_away_at_ < next)) next = std::max(put_away_at_, now + 1);
  if (!next || (alarm_.previous && alarm_.until <= next)) return;
  alarm_.forget();
  alarm_.complete = false;
  group_.cell_->expect(alarm_, next);
}

void keyed_group::desk::on_alarm() {
  ++rounds_;
  if (put_away_at_ && put_away_at_ <= group_.cell_->now()) {
    put_away_others();
    group_.keep_up();
    if (group_.limits_.always > 0 && !put_away_at_) put_away_at_ = group_.cell_->now() + look_after;
  }
  serve();
}

/// The actors of keys that other nodes serve. Their timers end with them: only who asks for a key
/// decides where it is served.
void keyed_group::desk::put_away_others() {
  put_away_at_ = 0;
  if (elsewhere_.empty()) return;
  bool any_left = false;
  group_.put_away_all_that([&](const std::string& key) {
    const remote_group* owner = nullptr;
    const bool leaves = leaving_ || (owner_of(key, owner) && owner);
    any_left = any_left || leaves;
    return leaves;
  });
  if (any_left) put_away_at_ = group_.cell_->now() + (leaving_ ? leaving_glance : put_away_after);
}

/// For a node that is drained: its actors have ended, or there is nobody to take their place.
void keyed_group::desk::tell_if_empty() {
  if (!leaving_ || told_empty_ || !register_) return;
  if (!group_.all_.empty() && !elsewhere_.empty()) return;
  told_empty_ = true;
  register_->send(new event_node<group_emptied>({detail_ref::make<group_ref>(group_.cell_)}));
}

void keyed_group::desk::report_singleton_start(bool failed) const {
  if (register_)
    register_->send(
        new event_node<singleton_start>({detail_ref::make<group_ref>(group_.cell_), failed}));
}

bool keyed_group::desk::serves(const std::string& key) {
  const remote_group* owner = nullptr;
  return !leaving_ && !withdrawn_ && owner_of(key, owner) && !owner;
}

std::string keyed_group::desk::why_none() const {
  std::string text = "nodes that run the group: " + std::to_string(all_.size());
  if (drained_ > 0) text += ", and drained: " + std::to_string(drained_);
  if (durable_ && context_.last_request_id == 0)
    text += "; the store has not answered yet, or is not the cluster's: see `coppice status`";
  return text;
}

group_state keyed_group::desk::state() const {
  group_state s;
  for (std::size_t i = 0; i < ledger_->in_hand.size(); ++i)
    (i == here ? s.in_hand : s.elsewhere) += ledger_->in_hand[i];
  s.waiting = static_cast<std::uint32_t>(waiting_.size());
  ledger_->describe(s);
  return s;
}

}  // namespace coppice::detail
