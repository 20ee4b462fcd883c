// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/replica_router_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/retry.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <numeric>
#include <optional>

namespace coppice::detail {

namespace {

/// How long a node is avoided after it has refused a request.
constexpr retry_options refusal_backoff{std::chrono::milliseconds{1},
                                        std::chrono::milliseconds{100}, 1};

/// A pool grows only if requests wait at its own node, so it is sent as many as it can grow for.
std::uint32_t capacity_of(const group_peer& there) {
  return std::max(there.copies, there.max_copies);
}

}  // namespace

group::router::router(group& of, const pool_setup& options)
    : group_(of),
      registry_(spawned(of.cell_->home(), "coppice.groups")),
      ledger_(std::make_shared<group_ledger>(of.cell_, options.spec.max_replicas,
                                             context_of(*of.cell_).nodes > 1)),
      in_hand_(options.spec.max_in_flight),
      max_copies_(options.spec.max_replicas),
      replicas_(of, options),
      sizer_(options.spec.replicas, max_copies_, in_hand_),
      admission_(*of.cell_, options.spec.max_wait.count(), request_source::actors),
      random_(static_cast<std::minstd_rand::result_type>(of.chance() ^ of.cell_->home().seed)),
      placed_(*of.cell_, *this, placement_kind::replicas, options.spec.replicas > 0) {
  alarm_.owner = this;
  alarm_.resume = [](waiting& w) { static_cast<alarm&>(w).owner->on_alarm(); };
  if (registry_)
    registry_->send(new event_node<group_opened>({.who = detail_ref::make<group_ref>(of.cell_),
                                                  .copies = options.spec.replicas,
                                                  .max_copies = max_copies_}));
}

group::router::~router() {
  for (const auto& [position, x] : wait_queue_)
    refuse(x.routed.what, errc::stopped,
           "the group ended while the request was waiting for a replica");
  for (const held_event& x : held_events_)
    discard(x.event, dead_letter_reason::stopped, *group_.cell_);
}

void group::router::refuse(request* x, errc code, std::string why, cause_kind kind) const {
  if (code == errc::overloaded) record_failure({failure_type::refusal, *group_.cell_, why});
  answer_failed(x, code, cause_of_kind(kind, std::move(why), group_.path()));
}

// ---- membership ---------------------------------------------------------------------------------

void group::router::refresh_candidates() {
  all_.clear();
  for (std::size_t i = 0; i < copies(); ++i) {
    const cell* x = replicas_.at(i);
    const condition how = !x || x->state() != cell_state::running ? condition::out
                          : leaving_ || ledger_->is_shedding(i) || x->is_stalled()
                              ? condition::degraded
                              : condition::healthy;
    all_.push_back({locality::home, how, ledger_->in_hand[i], in_hand_, x && x->is_blocked()});
  }
  for (const remote_group& r : elsewhere_) all_.push_back(as_candidate(r));
  if (elsewhere_.empty()) return;
  weigh_by_history();
  // A bypassed node is not used even if all others are busy, unless none of them is running.
  bool has_other = any_runs();
  for (std::size_t i = 0; i < elsewhere_.size(); ++i)
    has_other |= !elsewhere_[i].is_bypassed && all_[copies() + i].how != condition::out;
  for (std::size_t i = 0; i < elsewhere_.size() && has_other; ++i)
    if (elsewhere_[i].is_bypassed) all_[copies() + i].how = condition::out;
}

/// An idle place is never marked as slow, so it keeps getting one request at a time.
void group::router::weigh_by_history() {
  if (ledger_->history.empty()) return;
  const tick now = group_.cell_->now();
  const auto history_of = [this](std::size_t i) -> const reply_history& {
    return ledger_->history[i < copies() ? i : place_of(elsewhere_[i - copies()])];
  };
  const auto wait_at = [&](std::size_t i) {
    return history_of(i).expected_wait(all_[i].in_hand > 0, now);
  };
  std::optional<tick> best;
  for (std::size_t i = copies(); i < all_.size(); ++i) {
    candidate& c = all_[i];
    c.is_failing = history_of(i).is_failing();
    // A node of unknown speed is tried with one request.
    const bool is_on_trial = c.in_hand > 0 && !history_of(i).is_measured(now);
    if (c.how == condition::healthy && c.free() && !c.is_failing && !is_on_trial)
      best = std::min(best.value_or(wait_at(i)), wait_at(i));
  }
  // With a limit, a slow local replica gets few requests anyway, and a pool needs its order.
  bool has_slow = false;
  for (std::size_t i = in_hand_ == 0 ? 0 : copies(); i < all_.size(); ++i)
    if (candidate& c = all_[i];
        c.how == condition::healthy && c.in_hand > 0 && reply_history::is_slow(wait_at(i), best)) {
      c.how = condition::slow;
      has_slow = true;
    }
  // Those requests must not go to a node that is no better.
  for (std::size_t i = copies(); i < all_.size() && has_slow; ++i)
    if (candidate& c = all_[i]; c.how == condition::healthy && c.is_failing)
      c.how = condition::slow;
}

/// Requires the local candidates.
candidate group::router::as_candidate(const remote_group& r) const {
  const std::size_t place = place_of(r);
  const tick now = group_.cell_->now();
  candidate c{
      r.at.near ? locality::zone : locality::away,
      r.at.degraded || ledger_->is_shedding(place) ? condition::degraded : condition::healthy,
      ledger_->in_hand[place], r.refusals > 0 ? 1 : in_hand_ * capacity_of(r.at)};
  if (r.backoff_until > now || (copies() == 0 && !placed_.rules().knows_hosts()))
    c.how = condition::out;
  // Overloaded nodes would pass their requests to each other, to wait twice. So a node with
  // replicas of its own only probes a peer that sheds.
  if (const tick shed_at = ledger_->shed_at[place]; shed_at != 0 && any_runs()) {
    c.most = 1;
    if (now < shed_at + shedding_peer_backoff) c.how = condition::out;
  }
  return c;
}

/// Chooses among the candidates of the last `refresh_candidates`.
std::size_t group::router::choose_for(bool forwardable) {
  return choose(std::span{all_}.first(forwardable ? all_.size() : copies()), random_());
}

bool group::router::any_runs() const {
  return std::any_of(all_.begin(), all_.begin() + static_cast<std::ptrdiff_t>(copies()),
                     [](const candidate& c) { return c.how != condition::out; });
}

/// Whether no local replica will be free soon. A pool that can grow adds one.
bool group::router::are_all_blocked() const {
  return copies() == max_copies_ &&
         std::all_of(all_.begin(), all_.begin() + static_cast<std::ptrdiff_t>(copies()),
                     [](const candidate& c) { return c.is_blocked || c.how == condition::out; });
}

void group::router::update_nodes(group_peers&& elsewhere) {
  unchanged_since_ = group_.cell_->now();
  elsewhere_.clear();
  for (group_peer& at : elsewhere.all)
    if (at.node < max_nodes_per_group) elsewhere_.push_back({std::move(at)});
  drained_ = elsewhere.drained;
  leaving_ = elsewhere.leaving;
  told_empty_ = false;
  placed_.update(elsewhere.members);
  for (remote_group& r : elsewhere_) r.is_bypassed = placed_.rules().bypasses(1 + r.at.node);
  // Requests that the replicas have not started are sent elsewhere.
  for (std::size_t i = 0; leaving_ && i < copies(); ++i)
    if (cell* x = replicas_.at(i)) x->tell(control::give_back);
  serve();
}

/// On a drained node, tells the registry once no requests from other nodes remain.
void group::router::tell_if_empty() {
  if (!leaving_ || told_empty_ || !registry_) return;
  if (!elsewhere_.empty() && !placed_.rules().own_keys().is_sealed()) return;
  ledger_->awaited = true;
  const bool any = std::any_of(wait_queue_.begin(), wait_queue_.end(),
                               [](const auto& entry) { return entry.second.routed.what->remote; });
  if (any || ledger_->for_others > 0) return;
  told_empty_ = true;
  registry_->send(new event_node<group_emptied>({detail_ref::make<group_ref>(group_.cell_)}));
}

// ---- one-way events -----------------------------------------------------------------------------

void group::router::route_event(node* event) {
  const bool can_leave = registry_ && event->type->event->wire;
  if (event->type->copy) {
    bool is_sent = false;
    for (std::size_t i = 0; i < copies(); ++i)
      if (cell* const x = replicas_.at(i)) {
        const trace_scope as_the_original{span_of(*event)};
        x->send(event->type->copy(event));
        is_sent = true;
      }
    if (!can_leave || forwarding_of(*event) != forwarding::none)
      return is_sent ? destroy(event) : discard(event, dead_letter_reason::stopped, *group_.cell_);
  }
  const bool is_for_others = can_leave && (event->type->copy || copies() == 0);
  if ((held_events_.empty() || !is_for_others) && try_route(event)) return;
  if (is_for_others) hold(event);
  else discard(event, dead_letter_reason::stopped, *group_.cell_);
}

/// For an event with `to_all`. False: it has to wait for the hosts.
bool group::router::send_to_other_hosts(node* event, bool is_moved) {
  if (!placed_.rules().knows_hosts() || (elsewhere_.empty() && copies() == 0)) return false;
  for (const remote_group& r : elsewhere_) {
    const trace_scope as_the_original{span_of(*event)};
    node* const copy = event->type->copy(event);
    mark_forwarded(*copy, false);
    if (is_moved) placed_.group_on(1 + r.at.node)->admit(copy);
    else placed_.group_on(1 + r.at.node)->send(copy);
  }
  destroy(event);
  return true;
}

/// If no replica is running, the event waits in the mailbox of one that is restarting.
bool group::router::try_route(node* event, bool is_moved) {
  if (event->type->copy) return send_to_other_hosts(event, is_moved);
  refresh_candidates();
  for (candidate& c : all_) c.most = 0;
  std::size_t to = choose_for(event->type->event->wire && copies() == 0);
  for (std::size_t i = 0; to == no_candidate && i < copies(); ++i)
    if (replicas_.at(i)) to = i;
  if (to == no_candidate) return false;
  cell& receiver =
      *(to < copies() ? replicas_.at(to) : placed_.group_on(1 + elsewhere_[to - copies()].at.node));
  if (is_moved) receiver.admit(event);
  else receiver.send(event);
  return true;
}

// ---- asks ---------------------------------------------------------------------------------------

void group::router::route_event(request* x) {
  if (!add_asker_to_chain(x, *group_.cell_)) return;
  if (!wait_queue_.empty() || !try_route(routed_request{x})) return wait_for_replica(x);
  sizer_.on_drained(group_.cell_->now());
  if (admission_.is_active()) serve();
}

void group::router::answered(std::size_t place) {
  for (remote_group& r : elsewhere_)
    if (place_of(r) == place) r.refusals = 0;
  serve();
}

void group::router::came_back(const routed_request& x, std::size_t from_place) {
  if (x.losses > 0) placed_.note_loss();
  const tick now = group_.cell_->now();
  for (remote_group& r : elsewhere_) {
    if (place_of(r) != from_place) continue;
    r.backoff_until = now + pause_after(refusal_backoff, ++r.refusals, random_()).count();
  }
  wait_queue_.add({x, x.what->until - 1, may_leave(*x.what), held_.bytes.take(weight_of(*x.what))},
                  replica_queue::rank::returned);
  serve();
}

/// Whether all replicas on another node wait for the reply to `x`. They are identified by their
/// paths.
bool group::router::all_wait(const request& x, const group_peer& there) const {
  const std::string below = there.group.path() + '/';
  std::uint32_t wait = 0;
  for (const chain_link* l = x.held ? x.chain : nullptr; l && l->until > group_.cell_->now();
       l = l->next)
    wait += l->who->path().starts_with(below);
  return wait >= capacity_of(there);
}

/// Returns false if the request has to wait. Otherwise it has been forwarded or answered.
bool group::router::try_route(const routed_request& x) {
  if (x.what->remote && leaving_) {
    refuse(x.what, errc::moved, "the node is being drained");
    return true;
  }
  refresh_candidates();
  std::size_t wait = 0, exist = 0;
  for (std::size_t i = 0; i < copies(); ++i) {
    const cell* copy = replicas_.at(i);
    exist += copy != nullptr;
    if (!copy || !x.what->chain || !waits_for(*copy, *x.what)) continue;
    all_[i].how = condition::out;
    ++wait;
  }
  bool cycle = exist > 0 && wait == exist;
  for (std::size_t i = 0; i < elsewhere_.size() && !x.what->remote; ++i) {
    if (x.what->chain && all_wait(*x.what, elsewhere_[i].at))
      all_[copies() + i].how = condition::out;
    else cycle = false;
  }
  if (const std::size_t to = choose_for(may_leave(*x.what)); to != no_candidate) {
    const bool here = to < copies();
    const std::uint32_t member = here ? placement::here : 1 + elsewhere_[to - copies()].at.node;
    if (x.losses > 0 && !placed_.has_survived(member)) return false;
    if (here && in_hand_ > 0) sizer_.on_use(to, group_.cell_->now());
    if (admission_.is_active())
      admission_.on_start(
          std::accumulate(all_.begin(), all_.end(), std::uint32_t{1},
                          [](std::uint32_t n, const candidate& c) { return n + c.in_hand; }));
    begin_forwarding(x, ledger_, here ? to : place_of(elsewhere_[to - copies()]));
    (here ? replicas_.at(to) : placed_.group_on(member))->ask(x.what);
    return true;
  }
  if (cycle && copies() == max_copies_) {
    refuse(x.what, errc::cycle,
           "a cycle of asks: every replica of the group is waiting for this reply");
    return true;
  }
  if (!x.what->remote || (any_runs() && !are_all_blocked())) return false;
  refuse(x.what, errc::restarting, "no replica is running on this node");
  return true;
}

std::string group::router::why_none() const {
  const auto run = std::count_if(all_.begin(), all_.begin() + static_cast<std::ptrdiff_t>(copies()),
                                 [](const candidate& c) { return c.how != condition::out; });
  std::string text = "of " + std::to_string(copies()) + " local replicas, " + std::to_string(run) +
                     (run == 1 ? " is running" : " are running");
  if (run > 0 && in_hand_ > 0) text += ", with a `max_in_flight` of " + std::to_string(in_hand_);
  text += "; other nodes that run it: " + std::to_string(elsewhere_.size());
  if (drained_ > 0) text += ", and drained: " + std::to_string(drained_);
  return text;
}

group_state group::router::state() {
  refresh_candidates();
  group_state s;
  s.copies = static_cast<std::uint32_t>(copies());
  for (std::size_t i = 0; i < all_.size(); ++i) {
    (i < copies() ? s.in_hand : s.elsewhere) += all_[i].in_hand;
    s.running += i < copies() && all_[i].how != condition::out;
  }
  s.waiting = static_cast<std::uint32_t>(wait_queue_.size());
  note_busy_replicas();
  std::uint32_t remote = 0;
  for (const remote_group& r : elsewhere_) remote += r.at.copies;
  if (in_hand_ > 0 && copies() > 0) remote = std::min(remote, s.elsewhere / in_hand_);
  if (in_hand_ > 0) s.wanted = sizer_.wanted(group_.cell_->now(), remote);
  ledger_->describe(s);
  return s;
}

}  // namespace coppice::detail
