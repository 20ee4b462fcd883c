// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/key_router_private.hpp>

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/key_id_private.hpp>
#include <coppice/actors/detail/memory_pressure.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/supervision/detail/event_key.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>
#include <coppice/supervision/groups/key_buffer_private.hpp>
#include <coppice/supervision/groups/lease_news_private.hpp>
#include <coppice/supervision/groups/memory_states_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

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
constexpr int most_looked_at = 1'000;

/// Whether passivation would discard state that is probably in use, such as a session's.
bool has_recent_state(const cell& group, const cell& actor, tick asked_at) {
  constexpr tick recent_ms = 60'000;
  return !group.type().durable && actor.state() != cell_state::ended &&
         group.now() - asked_at < recent_ms;
}

}  // namespace

keyed_setup::keyed_setup(supervisor_place where, supervisor::builder with,
                         const keyed_limits& within)
    : place(std::move(where)), build(std::move(with)), limits(within) {}
keyed_setup::keyed_setup(const keyed_setup& other) = default;
keyed_setup::keyed_setup(keyed_setup&& other) noexcept = default;
keyed_setup::~keyed_setup() = default;

keyed_group::keyed_group(const keyed_setup& setup, bool durable, maker make, waker wake,
                         std::span<const moving_codec> timers, const memory_class* memory)
    : supervisor(setup.place, setup.build),
      limits_(setup.limits),
      has_shards_(durable && context_of(*cell_).is_key_stalled),
      make_(make),
      wake_(wake),
      timer_codecs_(timers),
      memory_(open_states(memory, setup)),
      router_(context_of(*cell_).nodes > 1 ? new router{*this, limits_.runs_here, durable}
                                           : nullptr) {
  alarm_.owner = this;
  alarm_.resume = [](waiting& w) { static_cast<alarm&>(w).owner->on_alarm(); };
  // A router waits for the node list.
  if ((limits_.always > 0 || memory_) && !router_) send_reopen({});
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
  for (auto& [key, held] : buffers_)
    for (const moving_item& x : held->take_all())
      if (x.message) drop_unhandled(x.message, *cell_);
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

bool keyed_group::is_valid_key(const std::string& key) const noexcept {
  return limits_.always > 0 ? is_number_below(key, limits_.always)
                            : !key.empty() && key.size() <= max_actor_key_bytes;
}

dispatch_result keyed_group::take(std::string&& key, node* x, forwarding how) {
  if (x->type->kind == node_kind::request) {
    cell_->detach_in_hand();
    static_cast<request*>(x)->stage = request_stage::waiting;
  }
  if (key.empty() || key.size() > max_actor_key_bytes)
    refuse(x, errc::invalid,
           "a key must have 1 to " + std::to_string(max_actor_key_bytes) + " bytes; this one has " +
               std::to_string(key.size()),
           invalid_request_kind);
  else if (!is_valid_key(key))
    refuse(x, errc::invalid, "the group has no partition '" + id_of_key(key) + "'");
  else if (limits_.always == 0 && !limits_.alone && is_ordered_by_another_key(*x, key))
    refuse(x, errc::later,
           "the queue's node and the consumer's node run builds in which the event has different "
           "keys; the message waits until they agree");
  else if (!router_) serve(std::move(key), x, false);
  else router_->take(std::move(key), x, how);
  return dispatch_result::kept;
}

dispatch_result keyed_group::take(request_node<stored_message>* x) {
  return take(limits_.alone ? "0" : std::string{x->value.to}, x, forwarding_of(*x));
}

void keyed_group::serve(std::string&& key, node* x, bool was_held) {
  if (key_buffer* const held = find_buffer(key); held && held->is_kept) [[unlikely]] {
    if (!held->fill(x)) held->add({.message = x});
    return;
  }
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
    const bool is_request = x->type->kind == node_kind::request;
    const call_mark* const which = is_request ? static_cast<request*>(x)->mark() : nullptr;
    if (which && which->is_sent_on() && context_of(*cell_).rules.one_place_at_a_time &&
        !arrives_in_order(*e, *which))
      return refuse(x, errc::moved, "an earlier request for this key is still in flight");
    if (!hold(*e, x, was_held)) give(*e, x, was_held);
  } else {
    refuse(x, errc::limit,
           "the group has " + std::to_string(limits_.most) +
               " actors, the limit set by `capacity`, and all of them are busy or in use; "
               "raise the limit, or let the actors " +
               (memory_ ? "`erase()` their state, " : "") +
               "cancel their timers and stop their children when they no longer need them");
  }
}

bool keyed_group::is_stalled(const std::string& key) const {
  return has_shards_ && context_of(*cell_).is_key_stalled(cell_->id(), key);
}

/// An actor that waits for its shard cannot be passivated. Without a bound, a long outage would
/// leave no room for the keys of the other shards.
bool keyed_group::admit_stalled(const std::string& key) {
  if (limits_.always > 0 || all_.contains(key)) return true;
  while (!stalled_.empty() && !(is_busy(stalled_.front()) && is_stalled(stalled_.front())))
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

void keyed_group::give(entry& to, node* x, bool was_held) const {
  bool is_admitted = was_held;
  if (was_held) [[unlikely]] {
    to.backlog = to.actor->depth() + 1;
  } else if (to.backlog > 0) [[unlikely]] {
    const std::uint32_t depth = to.actor->depth();
    to.backlog = std::min(to.backlog, depth);
    is_admitted =
        to.backlog > 0 && supervises(to) && depth - to.backlog < options_of(to.index).capacity;
  }
  const auto deliver = [&] { return is_admitted ? to.actor->admit(x) : to.actor->send(x); };
  ++to.uses;
  if (!has_caller(*x)) return deliver();
  if (core& home = cell_->home(); home.is_screening && to.actor->state() == cell_state::down)
    if (const std::optional<error> why = home.screen->refusal_of_start(*to.actor, false))
      return refuse_screened(*to.actor, x, *why);
  // Only the actor knows whether its handler really waits.
  const bool may_be_cycle = waits_for(*to.actor, *static_cast<request*>(x));
  deliver();
  if (may_be_cycle) to.actor->tell(control::refuse_cycles);
}

/// Replaces an actor whose address has ended.
void keyed_group::remake(entry& e) {
  // Unless it has handed them back, the requests in its mailbox have returned to their senders, and
  // later ones must not overtake them.
  if (!std::exchange(e.leaving, false)) e.arrived.clear();
  e.uses = 0;
  made_ = &e;
  make_(*this, *e.key);
}

/// Returns null if the group is at its limit of actors.
keyed_group::entry* keyed_group::find_or_make(std::string&& key, bool ignores_capacity) {
  if (const auto found = all_.find(key); found != all_.end()) {
    entry& e = found->second;
    // The actor may have been stopped explicitly.
    if (has_ended(e)) remake(e);
    return &e;
  }
  // Those that are ending or moving are about to make room.
  const std::size_t departing = std::max(leaving_.size(), router_ ? router_->moving_actors() : 0);
  if (all_.size() >= limits_.most + std::min<std::size_t>(departing, limits_.most) &&
      !passivate_oldest(true) && !ignores_capacity)
    return nullptr;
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
  actor_events_ = type.events;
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
  return child.state() == cell_state::running && own_workload_of(child) == workload::none;
}

/// The one test for passivation, low memory and eviction. Only a full group ends idle children, or
/// parents would fill it for good.
bool keyed_group::may_passivate(const entry& e, bool is_full) const {
  return is_itself_idle(e) && !detail::is_busy(*e.actor) && !e.actor->is_in_use() &&
         (e.actor->owned_count() == 0 || is_full) && !find_buffer(*e.key) &&
         !(router_ && router_->is_moving(*e.key)) && !holds_state(*e.key);
}

/// Whether the actor has exited or was stopped, other than by passivation.
bool keyed_group::has_ended(const entry& e) {
  return !e.leaving && e.actor->state() == cell_state::ended;
}

void keyed_group::forget(entry& e) {
  const bool is_moving = router_ && router_->is_moving(*e.key);
  if (is_moving && !e.leaving) return leave(e);
  // A stopping group deals with all its states at its end.
  if (memory_ && !is_moving && cell_->state() == cell_state::running) memory_->drop(*e.key);
  if (by_index_[e.index] == &e) by_index_[e.index] = nullptr;
  by_age_.erase(e.place);
  all_.erase(all_.find(*e.key));
}

/// Returns false if the least recently used actors are all busy.
bool keyed_group::passivate_oldest(bool is_full) {
  // Actors that wait for their shard do not count, or a run of them would hide the idle ones.
  std::size_t left = std::min<std::size_t>(most_looked_at, all_.size());
  for (std::size_t unseen = all_.size(); left > 0 && unseen > 0; --unseen) {
    entry& e = *by_age_.front();
    if (may_forget(e)) return forget(e), true;
    // A busy actor goes to the back as well, or those at the front would hide all idle ones.
    by_age_.splice(by_age_.end(), by_age_, e.place);
    e.asked_at = cell_->now();
    if (may_passivate(e, is_full)) return leave(e), true;
    if (!is_stalled(*e.key)) --left;
  }
  return false;
}

/// Under critical pressure, a new actor has to replace an idle one. A small group may still grow,
/// because the consumers that drain a backlog may depend on it. A request that may be refused
/// replaces no recent state. Any other message does, or the group would outgrow the limit. A
/// refused delivery waits in its queue, and uses no attempt.
bool keyed_group::has_memory_for(const std::string& key, const node& x) {
  constexpr std::size_t small_group = 64;
  if (limits_.always > 0 || all_.size() < small_group || all_.contains(key)) return true;
  if (!is_refused_for_memory(cell_->home(), x)) return passivate_oldest() || !has_attempt(&x);
  // `passivate_oldest` must end its search before it reaches recent state.
  auto at = by_age_.begin();
  for (int looked_at = 0; at != by_age_.end() && looked_at < most_looked_at; ++looked_at, ++at) {
    entry& e = **at;
    if (has_recent_state(*cell_, *e.actor, e.asked_at)) return false;
    if (may_forget(e) || may_passivate(e)) break;
  }
  return passivate_oldest();
}

/// Passivates up to a quarter of the actors, the least recently used first. Actors with recent
/// state stay, and so do those that are in use.
void keyed_group::reclaim_memory() {
  constexpr std::size_t max_passivations = 20'000;  // the group routes nothing meanwhile
  is_reclaim_posted_ = false;
  if (cell_->state() != cell_state::running) return;
  const std::size_t wanted = std::min((all_.size() + 3) / 4, max_passivations);
  std::size_t count = 0;
  for (auto at = by_age_.begin(); at != by_age_.end() && count < wanted;) {
    entry& e = **at++;
    if (has_recent_state(*cell_, *e.actor, e.asked_at)) break;
    if (may_forget(e)) {
      forget(e);
    } else if (may_passivate(e) && (cell_->type().durable || e.actor->uses() <= e.uses)) {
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
    if (may_forget(e)) {
      forget(e);
      continue;
    }
    // An actor that is busy or already being passivated is checked again later.
    e.asked_at = cell_->now();
    by_age_.splice(by_age_.end(), by_age_, e.place);
    // A socket can end without a message to its actor, which then has to look again.
    if (e.actor->is_in_use()) incarnation_ref{*e.actor}.post([] {});
    const std::uint64_t known = std::exchange(e.uses, e.actor->uses());
    if (e.uses <= known && may_passivate(e)) leave(e);
  }
  set_alarm();
}

void keyed_group::set_alarm() {
  if (limits_.always > 0) return;
  if (by_age_.empty() || alarm_.previous) return;
  alarm_.complete = false;
  cell_->expect(alarm_, by_age_.front()->asked_at + limits_.idle.count() + 1);
}

bool keyed_group::is_busy(const std::string& key) const {
  const auto found = all_.find(key);
  return found != all_.end() && !has_ended(found->second) && !is_itself_idle(found->second);
}

void keyed_group::leave(entry& e) {
  e.leaving = true;
  const bool leaves_something = e.actor->hand_back();
  if (supervises(e)) put_away(e.index);
  if (leaves_something) leaving_.emplace(e.actor.get(), &e);
  else on_left(e, nullptr);
}

/// `left`: null if the address had ended before the group stopped the actor.
void keyed_group::on_left(entry& e, leftover* left) {
  const std::string key = *e.key;
  const bool moves = router_ && router_->on_left(e, left);
  const bool stays =
      !moves && cell_->state() == cell_state::running &&
      (holds_state(key) ||
       (limits_.always > 0 ? serves(key) : (left && left->messages) || find_buffer(key)));
  if (!stays) {
    forget(e);
    if (!moves) drop_items(take_buffer(key), *cell_, dead_letter_reason::stopped);
    return;
  }
  if (!left) e.arrived.clear();
  else if (left->messages) buffer_of(key).add_older(std::exchange(left->messages, nullptr));
  remake(e);
  flush(key);
}

bool keyed_group::serves(const std::string& key) {
  return router_ ? router_->serves(key) : limits_.runs_here;
}

/// Starts or wakes the always-on actors that this node serves.
void keyed_group::start_always_on() {
  for (std::uint32_t i = 0; i < limits_.always; ++i) start_if_served(std::to_string(i));
}

void keyed_group::start_if_served(std::string key) {
  if (!serves(key)) return;
  const bool runs = all_.contains(key);
  const entry* const e = find_or_make(std::move(key));
  if (runs && e && !e->leaving) wake_(*e->actor);
}

std::string keyed_group::any_key(const call_mark* mark) {
  if (mark && !mark->lane.empty()) return std::to_string(route_hash(mark->lane) % limits_.always);
  const std::uint32_t preferred =
      router_ ? router_->choose_partition() : turn_++ / messages_in_a_row % limits_.always;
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

host_report keyed_group::on(const placement_check& check) {
  return router_ ? router_->placed().on_check(check) : host_report{};
}

/// Calls the supervisor last, because that may destroy this object.
void keyed_group::child_report(control_node& report) {
  if (report.type == &group_news::type_record) {
    auto& news = static_cast<group_news&>(report);
    routed_request x = std::exchange(news.returned, {});
    if (x.what) router_->came_back(std::move(x), news.from_place);
    else router_->on_replies();
    return;
  }
  if (report.type == &leftover::type_record)
    return on_left(*leaving_.extract(report.from.get()).mapped(), static_cast<leftover*>(&report));
  entry* const e = report.index < by_index_.size() ? by_index_[report.index] : nullptr;
  if (report.type == &lease_news::type_record) {
    if (router_ && e && e->actor == report.from && e->actor->incarnation() == report.incarnation)
      router_->on_lease_news(static_cast<lease_news&>(report).term);
    return;
  }
  if (router_ && limits_.alone && e && e->actor == report.from)
    router_->follow_singleton_start(report, e->leaving);
  if (report.type == &subtree_news::type_record) return;
  if (e && e->actor == report.from && !e->leaving) {
    if (report.report == report_kind::started) {
      if (find_buffer(*e->key)) flush(*e->key);  // a transfer's timers wait for this
    } else if (limits_.always > 0) {
      // A singleton that has crashed keeps its place, and its messages wait in its mailbox.
      if (router_ && limits_.alone && report.reason.what() == exit_reason::kind::renewed)
        router_->on_lease_lost();
      send_reopen(*e->key);  // another node may serve it by now
    } else if (report.report == report_kind::ended && report.reason.clean() &&
               e->actor->handled() > 0 && cell_->state() == cell_state::running && memory_ &&
               memory_->has_state(*e->key) && supervises(*e) &&
               options_of(e->index).restart == restart::transient) {
      leave(*e);  // it gets a successor, or its timers would never fire
    }
  }
  supervisor::child_report(report);
}

void keyed_group::on(const reopen& r) {
  if (r.key.empty()) return limits_.always > 0 ? start_always_on() : memory_->recover();
  if (r.is_record_changed && memory_) return memory_->check(r.key);
  const auto found = all_.find(r.key);
  if (found == all_.end()) return;
  entry& e = found->second;
  if (r.is_record_changed) {
    // A notice fits into a full mailbox.
    auto* const notice = new notice_node<reopen>{reopen{r}, e.actor->incarnation()};
    if (e.leaving || e.actor->push(notice) != lane::outcome::put) destroy(notice);
    return;
  }
  if (!e.leaving && !serves(r.key) && !(router_ && router_->lets_depart(r.key))) leave(e);
}

}  // namespace coppice::detail
