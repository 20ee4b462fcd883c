// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/key_router_private.hpp>

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/key_id_private.hpp>
#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/actors/detail/memory_pressure.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/supervision/detail/event_key.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>
#include <coppice/supervision/groups/lease_news_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// Events buffered for an actor that is being passivated: the default mailbox capacity.
constexpr std::size_t max_buffered_events = 10'000;

bool is_number_below(const std::string& key, std::uint32_t end) noexcept {
  const std::uint64_t number = number_in(key);
  return key == "0" || (number > 0 && number < end);
}

/// A keyed actor gets a queue's messages in order only if the queue has used the same key.
bool is_ordered_by_another_key(const node& x, const std::string& key) noexcept {
  const attempt* const delivery =
      x.type->kind == node_kind::request ? attempt_of(static_cast<const request&>(x)) : nullptr;
  return delivery && delivery->progress.key != 0 && delivery->progress.key != route_hash(key);
}

/// How many actors a search for an idle one examines.
constexpr int most_looked_at = 64;

/// Whether passivation would discard state that is probably in use, such as a session's.
bool has_recent_state(const cell& group, const cell& actor, tick asked_at) {
  constexpr tick recent_ms = 60'000;
  return !group.type().durable && actor.state() != cell_state::ended &&
         group.now() - asked_at < recent_ms;
}

/// How long after its last message an actor is kept for its postponed one-way messages although its
/// group is full or memory is short.
constexpr tick max_postponing_ms = 3'600'000;

}  // namespace

keyed_setup::keyed_setup(supervisor_place where, supervisor::builder with,
                         const keyed_limits& within)
    : place(std::move(where)), build(std::move(with)), limits(within) {}
keyed_setup::keyed_setup(const keyed_setup& other) = default;
keyed_setup::keyed_setup(keyed_setup&& other) noexcept = default;
keyed_setup::~keyed_setup() = default;

keyed_group::keyed_group(const keyed_setup& setup, bool durable, maker make, waker wake)
    : supervisor(setup.place, setup.build),
      limits_(setup.limits),
      has_shards_(durable && context_of(*cell_).is_key_stalled),
      make_(make),
      wake_(wake),
      router_(context_of(*cell_).nodes > 1 ? new router{*this, limits_.runs_here, durable}
                                           : nullptr) {
  alarm_.owner = this;
  alarm_.resume = [](waiting& w) { static_cast<alarm&>(w).owner->on_alarm(); };
  if (limits_.always > 0 && !router_) send_reopen({});  // a router waits for the node list
  if (limits_.always > 0) return;
  core& home = cell_->home();
  const memory_pressure from = durable ? memory_pressure::moderate : memory_pressure::high;
  home.reclaimers.add(this, [this, &home, from, group = incarnation_ref{*cell_}] {
    if (home.memory >= from && !is_reclaim_posted_.exchange(true))
      group.post([this] { reclaim_memory(); });
  });
}

keyed_group::~keyed_group() {
  cell_->home().reclaimers.remove(this);
  alarm_.forget();
  for (auto& [key, e] : all_)
    for (node* x : take_buffered(e))
      refuse(x, errc::stopped, "the group ended while the event waited");
}

void keyed_group::refuse(node* x, errc code, std::string why, std::uint8_t kind) const {
  if (x->type->kind == node_kind::request) {
    if (code == errc::overloaded || code == errc::limit)
      record_failure({failure_type::refusal, *cell_, why});
    return answer_failed(static_cast<request*>(x), code,
                         cause_of_kind(kind, std::move(why), path()));
  }
  cell_->home().dead(dead_letter_reason::stopped, *x, cell_);
  destroy(x);
}

dispatch_result keyed_group::take(std::string&& key, node* x, bool sent_on) {
  if (x->type->kind == node_kind::request) {
    cell_->detach_in_hand();
    static_cast<request*>(x)->stage = request_stage::waiting;
  }
  if (key.empty() || key.size() > max_actor_key_bytes)
    refuse(x, errc::invalid,
           "a key must have 1 to " + std::to_string(max_actor_key_bytes) + " bytes; this one has " +
               std::to_string(key.size()),
           invalid_request_kind);
  else if (limits_.always > 0 && !is_number_below(key, limits_.always))
    refuse(x, errc::invalid, "the group has no partition '" + id_of_key(key) + "'");
  else if (limits_.always == 0 && !limits_.alone && is_ordered_by_another_key(*x, key))
    refuse(x, errc::later,
           "the queue's node and the consumer's node run builds in which the event has different "
           "keys; the message waits until they agree");
  else if (!router_) serve(std::move(key), x);
  else router_->take(std::move(key), x, sent_on);
  return dispatch_result::kept;
}

dispatch_result keyed_group::take(request_node<stored_message>* x) {
  const call_mark* const mark = x->mark();
  return take(limits_.alone ? "0" : std::string{x->value.to}, x, mark && mark->is_sent_on());
}

void keyed_group::serve(std::string&& key, node* x) {
  if (cell_->home().memory == memory_pressure::critical && !has_memory_for(key, *x)) [[unlikely]]
    return refuse(x, errc::overloaded, memory_refusal,
                  static_cast<std::uint8_t>(cause_kind::low_memory));
  if (is_stalled(key) && !admit_stalled(key)) [[unlikely]]
    return refuse(x, errc::limit,
                  "the key's shard is unavailable, and the rest of the group's `capacity` is kept "
                  "for the other shards; see `coppice status`");
  if (entry* const e = find_or_make(std::move(key))) {
    if (const tick now = cell_->now(); e->asked_at != now) {
      e->asked_at = now;
      by_age_.splice(by_age_.end(), by_age_, e->place);
    }
    e->used_at = e->asked_at;
    if (x->type->kind != node_kind::request) e->has_had_events = true;
    if (!e->leaving || is_callback(*x, *e->actor)) give(*e, x);
    else buffer(*e, x);
  } else {
    refuse(x, errc::limit,
           "the group has " + std::to_string(limits_.most) +
               " actors, the limit set by `capacity`, and all of them are busy; raise "
               "the limit, or let the actors stop their children when they no longer need them");
  }
}

/// The buffer has the limits of the mailbox for which it is meant.
void keyed_group::buffer(entry& e, node* x) const {
  const std::uint32_t kib = weight_of(*x);
  const bool is_heavy =
      kib > 0 && e.buffered_kib > 0 && std::uint64_t{e.buffered_kib} + kib > e.actor->mailbox_kib();
  if (is_heavy || (e.buffered.size() >= max_buffered_events &&
                   !(x->type->kind == node_kind::event && e.actor->has_elastic_mailbox() &&
                     cell_->home().reserve->admits(&e.buffered, *x))))
    return refuse(x, errc::overloaded,
                  std::to_string(e.buffered.size()) +
                      " events are already waiting for an actor that is being passivated");
  e.buffered_kib += kib;
  e.buffered.push_back(x);
}

std::vector<node*> keyed_group::take_buffered(entry& e) const {
  if (e.buffered.size() > max_buffered_events)
    cell_->home().reserve->settle(&e.buffered, 0, max_buffered_events);
  e.buffered_kib = 0;
  return std::exchange(e.buffered, {});
}

bool keyed_group::is_stalled(const std::string& key) const {
  return has_shards_ && context_of(*cell_).is_key_stalled(cell_->id(), key);
}

/// An actor that waits for its shard cannot be passivated. Without a bound, a long outage would
/// leave no room for the keys of the other shards.
bool keyed_group::admit_stalled(const std::string& key) {
  if (limits_.always > 0 || all_.contains(key)) return true;
  while (!stalled_.empty() && !(is_busy(stalled_.front(), false) && is_stalled(stalled_.front())))
    stalled_.pop_front();
  const std::size_t quarter = limits_.most / 4;
  if (stalled_.size() > quarter && all_.size() + quarter >= limits_.most) return false;
  stalled_.push_back(key);
  return true;
}

/// Checks that one sender's requests for a key arrive in order, even if some are retried.
bool keyed_group::arrives_in_order(entry& e, const call_mark& which) {
  auto last = std::find_if(e.arrived.begin(), e.arrived.end(),
                           [&](const auto& a) { return a.first == which.from; });
  if (which.after > (last == e.arrived.end() ? 0 : last->second)) return false;
  if (last == e.arrived.end()) e.arrived.emplace_back(which.from, which.number);
  else last->second = std::max(last->second, which.number);
  return true;
}

void keyed_group::give(entry& to, node* x) const {
  const auto deliver = [&] { return router_ ? router_->deliver(*to.actor, x) : to.actor->send(x); };
  if (x->type->kind != node_kind::request) return deliver();
  if (core& home = cell_->home(); home.is_screening && to.actor->state() == cell_state::down)
    if (const std::optional<error> why = home.screen->refusal_of_start(*to.actor, false))
      return refuse_screened(*to.actor, x, *why);
  auto* const r = static_cast<request*>(x);
  const call_mark* const which = r->mark();
  if (which && which->is_sent_on() && context_of(*cell_).rules.one_place_at_a_time &&
      !arrives_in_order(to, *which))
    return refuse(x, errc::moved, "an earlier request for this key is still in flight");
  // Only the actor knows whether its handler really waits.
  const bool may_be_cycle = waits_for(*to.actor, *r);
  to.replies_due = std::max(to.replies_due, r->until);
  deliver();
  if (may_be_cycle) to.actor->tell(control::refuse_cycles);
}

/// Replaces an actor whose address has ended. The requests in its mailbox went back to their
/// senders, and later ones must not overtake them.
void keyed_group::remake(entry& e) {
  e.leaving = false;
  e.arrived.clear();
  made_ = &e;
  make_(*this, *e.key);
}

/// Returns null if the group is at its limit of actors.
keyed_group::entry* keyed_group::find_or_make(std::string&& key) {
  if (const auto found = all_.find(key); found != all_.end()) {
    entry& e = found->second;
    // The actor may have been stopped explicitly.
    if (has_ended(e)) remake(e);
    return &e;
  }
  if (all_.size() >= limits_.most && !passivate_oldest()) return nullptr;
  const auto [at, added] = all_.emplace(std::move(key), entry{});
  entry& e = at->second;
  e.key = &at->first;
  e.place = by_age_.insert(by_age_.end(), &e);
  made_ = &e;
  make_(*this, *e.key);
  e.asked_at = cell_->now();
  set_alarm();
  return &e;
}

void keyed_group::start_keyed(const std::string& key, const actor_type& type, factory_ref made_by) {
  entry& e = *made_;
  if (e.index != no_child && by_index_[e.index] == &e) by_index_[e.index] = nullptr;
  e.index = start_named({&type, made_by}, id_with_key(key));
  e.actor = cell_ptr{child_at(e.index)};
  if (e.index >= by_index_.size()) by_index_.resize(e.index + 1);
  by_index_[e.index] = &e;
}

// ---- passivation --------------------------------------------------------------------------------

/// A parked actor is idle too, unless messages wait for the end of its quarantine. One that waits
/// for its restart may have events to replay.
bool keyed_group::is_itself_idle(const entry& e) const {
  if (e.leaving) return false;
  const cell& child = *e.actor;
  if (child.state() == cell_state::down)
    return supervises(e) && is_parked(e.index) && child.depth() == 0;
  return child.state() == cell_state::running && !activity_of(child).is_busy();
}

bool keyed_group::is_idle(const entry& e) const {
  return is_itself_idle(e) && !workload_of(*e.actor).is_busy();
}

/// Children that never rest must not fill a group for good.
bool keyed_group::may_evict(const entry& e) const {
  if (!is_itself_idle(e) || keeps_postponed(e)) return false;
  const workload work = workload_of(*e.actor);
  const tick patience = work.has_passed_on ? busy_descendants::max_input_handler_ms
                                           : busy_descendants::max_own_handler_ms;
  return !work.is_busy() ||
         (!work.own.is_busy() && !work.has_delegated && cell_->now() - e.used_at >= patience);
}

bool keyed_group::keeps_postponed(const entry& e) const {
  return cell_->now() < std::max(e.used_at + max_postponing_ms, e.replies_due) &&
         workload_of(*e.actor).has_postponed();
}

/// Whether an actor is in use although it is idle: passivation would end its children, or drop its
/// postponed messages.
bool keyed_group::has_dependents(const entry& e) const {
  return e.actor->owned_count() > 0 || workload_of(*e.actor).has_postponed();
}

bool keyed_group::has_background_work(const entry& e) const {
  return e.actor->has_timers() || e.actor->owned_count() > 0 || keeps_postponed(e);
}

/// Whether the actor has exited or was stopped, other than by passivation.
bool keyed_group::has_ended(const entry& e) {
  return !e.leaving && e.actor->state() == cell_state::ended;
}

void keyed_group::forget(entry& e) {
  if (by_index_[e.index] == &e) by_index_[e.index] = nullptr;
  by_age_.erase(e.place);
  all_.erase(all_.find(*e.key));
}

/// Returns false if the least recently used actors are all busy.
bool keyed_group::passivate_oldest(bool spares_timers) {
  int looked_at = 0;
  entry* last_resort = nullptr;  // it would lose postponed messages
  // A run of actors with postponed messages must not hide the idle ones, so the search passes up to
  // this many without counting them.
  std::size_t may_spare = std::min<std::size_t>(all_.size(), 1'000);
  // Actors that wait for their shard do not count, or a run of them would hide the idle ones.
  std::size_t may_skip = all_.size();
  for (auto at = by_age_.begin(); at != by_age_.end() && looked_at < most_looked_at; ++looked_at) {
    entry& e = **at++;
    if (has_ended(e)) {
      forget(e);
      return true;
    }
    // A busy actor goes to the back as well, or 64 of them would hide all idle ones.
    by_age_.splice(by_age_.end(), by_age_, e.place);
    e.asked_at = cell_->now();
    if (may_skip > 0 && is_stalled(*e.key)) {
      --may_skip;
      --looked_at;
    }
    const bool has_postponed = !spares_timers && workload_of(*e.actor).has_postponed();
    if (has_postponed && may_spare > 0) {
      --may_spare;
      --looked_at;
    }
    if (!may_evict(e) || (spares_timers && has_background_work(e))) continue;
    if (has_postponed) {
      if (!last_resort) last_resort = &e;
      continue;
    }
    leave(e);
    return true;
  }
  if (last_resort) leave(*last_resort);
  return last_resort != nullptr;
}

/// Under critical pressure, a new actor has to replace an idle one. A small group may still grow,
/// because the consumers that drain a backlog may depend on it. A request that may be refused
/// replaces no recent state. Any other message does, or the group would outgrow the limit. A
/// refused delivery waits in its queue, and uses no attempt.
bool keyed_group::has_memory_for(const std::string& key, const node& x) {
  constexpr std::size_t small_group = 64;
  if (limits_.always > 0 || all_.size() < small_group || all_.contains(key)) return true;
  if (!is_refused_for_memory(cell_->home(), x)) return passivate_oldest(true) || !has_attempt(&x);
  // `passivate_oldest` must end its search before it reaches recent state.
  auto at = by_age_.begin();
  for (int looked_at = 0; at != by_age_.end() && looked_at < most_looked_at; ++looked_at, ++at) {
    const entry& e = **at;
    if (has_recent_state(*cell_, *e.actor, e.asked_at)) return false;
    if (has_ended(e) || (is_idle(e) && !has_background_work(e))) break;
  }
  return passivate_oldest(true);
}

/// Passivates up to a quarter of the actors, the least recently used first. Actors with recent
/// state stay. So do those with timers, children or recently postponed messages.
void keyed_group::reclaim_memory() {
  constexpr std::size_t max_passivations = 20'000;  // the group routes nothing meanwhile
  is_reclaim_posted_ = false;
  if (cell_->state() != cell_state::running) return;
  const std::size_t wanted = std::min((all_.size() + 3) / 4, max_passivations);
  std::size_t count = 0;
  for (auto at = by_age_.begin(); at != by_age_.end() && count < wanted;) {
    entry& e = **at++;
    if (has_recent_state(*cell_, *e.actor, e.asked_at)) break;
    if (has_ended(e)) {
      forget(e);
    } else if (is_idle(e) && !has_background_work(e)) {
      leave(e);
      ++count;
    }
  }
  cell_->home()
      .metrics
      .own(metric_kind::counter, "coppice_memory_passivations_total",
           "Idle actors that were passivated early to free memory.", {})
      .add(static_cast<double>(count));
}

void keyed_group::on_alarm() {
  while (!by_age_.empty()) {
    entry& e = *by_age_.front();
    if (e.asked_at + limits_.idle.count() > cell_->now()) break;
    if (has_ended(e)) {
      forget(e);
      continue;
    }
    // An actor that is busy or already being passivated is checked again later.
    e.asked_at = cell_->now();
    by_age_.splice(by_age_.end(), by_age_, e.place);
    if (is_idle(e) && !has_dependents(e)) leave(e);
  }
  set_alarm();
}

void keyed_group::set_alarm() {
  if (limits_.always > 0) return;
  if (by_age_.empty() || alarm_.previous) return;
  alarm_.complete = false;
  cell_->expect(alarm_, by_age_.front()->asked_at + limits_.idle.count() + 1);
}

bool keyed_group::is_busy(const std::string& key, bool only_events) const {
  const auto found = all_.find(key);
  return found != all_.end() && (!only_events || found->second.has_had_events) &&
         !has_ended(found->second) && !is_itself_idle(found->second);
}

/// An actor that is waiting for its restart is removed at once, without a report.
void keyed_group::leave(entry& e) {
  e.leaving = true;
  put_away(e.index);
  if (!supervises(e)) forget(e);
}

bool keyed_group::serves(const std::string& key) {
  return router_ ? router_->serves(key) : limits_.runs_here;
}

/// Starts or wakes the always-on actors that this node serves.
void keyed_group::start_always_on() {
  at_home_.clear();
  for (std::uint32_t i = 0; i < limits_.always; ++i)
    if (start_if_served(std::to_string(i))) at_home_.push_back(i);
}

bool keyed_group::start_if_served(std::string key) {
  if (!serves(key)) return false;
  const bool runs = all_.contains(key);
  const entry* const e = find_or_make(std::move(key));
  if (runs && e && !e->leaving) wake_(*e->actor);
  return true;
}

std::string keyed_group::any_key(const call_mark* mark) {
  if (mark && !mark->lane.empty()) return std::to_string(route_hash(mark->lane) % limits_.always);
  constexpr std::uint32_t in_a_row = 200;  // consecutive events for one actor share a commit
  const std::uint32_t turn = turn_++ / in_a_row;
  // Hosts that cannot reach each other would otherwise contest the same actor.
  const std::uint64_t offset = router_ ? route_hash(context_of(*cell_).node) : 0;
  const std::uint32_t preferred =
      at_home_.empty() ? turn % limits_.always : at_home_[(offset + turn) % at_home_.size()];
  for (std::uint32_t i = 0; has_shards_ && i < limits_.always; ++i)
    if (std::string key = std::to_string((preferred + i) % limits_.always); !is_stalled(key))
      return key;
  return std::to_string(preferred);
}

void keyed_group::send_reopen(std::string key) {
  auto* const x = new notice_node<reopen>({std::move(key)}, incarnation());
  if (cell_->push(x) != lane::outcome::put) destroy(x);
}

done keyed_group::on(group_peers&& elsewhere) {
  if (router_) router_->update_nodes(std::move(elsewhere));
  return {};
}

group_state keyed_group::on(const get_group_state&) {
  group_state s;
  if (router_) s = router_->state();
  s.copies = s.running = static_cast<std::uint32_t>(all_.size());
  s.is_singleton = static_cast<bool>(limits_.alone);
  return s;
}

/// Calls the supervisor last, because that may destroy this object.
void keyed_group::child_report(control_node& report) {
  if (report.type == &group_news::type_record) {
    auto& news = static_cast<group_news&>(report);
    routed_request x = std::exchange(news.returned, {});
    if (x.what) router_->came_back(std::move(x), news.from_place);
    else router_->serve();
    return;
  }
  entry* const e = report.index < by_index_.size() ? by_index_[report.index] : nullptr;
  if (report.type == &lease_news::type_record) {
    if (router_ && e && e->actor == report.from && e->actor->incarnation() == report.incarnation)
      router_->on_lease_news(static_cast<lease_news&>(report).term);
    return;
  }
  if (router_ && limits_.alone && e && e->actor == report.from)
    router_->follow_singleton_start(report, e->leaving);
  if (report.type == &subtree_news::type_record) return;
  if (e && report.report != report_kind::started && e->actor == report.from) {
    // A singleton that has crashed keeps its place, and its messages wait in its mailbox.
    if (router_ && limits_.alone &&
        (e->leaving || report.reason.what() == exit_reason::kind::renewed))
      router_->on_singleton_ended(e->leaving);
    if (router_ && limits_.always > 0 && !limits_.alone && e->leaving)
      router_->on_partition_closed(*e->key);
    const bool is_back = limits_.always > 0 && serves(*e->key);  // the key has moved back
    if (e->leaving && e->buffered.empty() && !is_back) {
      forget(*e);
      if (router_) router_->review_soon();
    } else if (e->leaving || limits_.always > 0) {
      send_reopen(*e->key);  // another node may serve an always-on actor by now
    }
  }
  supervisor::child_report(report);
}

void keyed_group::on(const reopen& r) {
  if (r.key.empty()) return start_always_on();
  const auto found = all_.find(r.key);
  if (found == all_.end()) return;
  entry& e = found->second;
  if (r.is_record_changed) {
    // A notice fits into a full mailbox.
    auto* const notice = new notice_node<reopen>{reopen{r}, e.actor->incarnation()};
    if (e.leaving || e.actor->push(notice) != lane::outcome::put) destroy(notice);
    return;
  }
  if (!e.leaving) {
    if (!serves(r.key) && !(router_ && router_->lets_depart(r.key))) leave(e);
    return;
  }
  if (supervises(e)) return;  // another `reopen` will follow
  remake(e);
  for (node* x : take_buffered(e)) give(e, x);
}

}  // namespace coppice::detail
