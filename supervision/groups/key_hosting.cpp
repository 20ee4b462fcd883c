// SPDX-License-Identifier: BSD-3-Clause
// The router's part as a host: which forwarded messages it accepts, and which actors it starts and
// stops when keys move.
#include <coppice/supervision/groups/key_router_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/supervision/groups/lease_news_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// Without a hand-over, other nodes may route differently for a moment. An actor whose key has
/// moved is therefore passivated only after this delay.
constexpr tick passivation_delay = 1'000;
/// A second instance of a singleton stays for this long after another node has last used it.
constexpr tick spare_singleton_ms = 5'000;
/// How long a drained node's plain keys wait for its singletons to end.
constexpr tick singleton_head_start_ms = 2'000;
/// How often the group checks that its always-on actors are running on the right node.
constexpr tick placement_check_interval = 10'000;
/// How often departing actors are checked, unless there are thousands.
constexpr tick departure_poll_interval = 10;
constexpr std::size_t many_departures = 1'000;

const std::string singleton_key = "0";

}  // namespace

const node_type lease_news::type_record{&discard, nullptr, node_kind::control};

// ---- forwarded messages -------------------------------------------------------------------------

void keyed_group::router::accept(std::string&& key, node* x) {
  const bool is_request = x->type->kind == node_kind::request;
  if (accepts(key, *x)) {
    note_forwarded(key, *x);
    group_.serve(std::move(key), x);
  } else if (is_request) {
    refuse(static_cast<request*>(x), errc::moved,
           leaving_ ? "the node is being drained" : "the key has moved to another node");
  } else {
    // It may come from this node's own senders, by way of a singleton that could not start.
    take_event(std::move(key), x, group_.limits_.alone);
  }
}

/// This precedes the release, so the next host has the messages before their senders' newer ones.
void keyed_group::router::pass_on(node* first) {
  const auto next = rules().owner_of(singleton_key, now());
  const bool has_next = next && *next != placement::here;
  while (node* const x = first) {
    first = std::exchange(x->next, nullptr);
    if (has_next) forward_event(singleton_key, x, *next);
    else take_event(std::string{singleton_key}, x, true);
  }
  if (!has_next) return;
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    const auto each = at++;
    if (!each->second.event) continue;
    forward_event(singleton_key, each->second.event, *next);
    --each->second.call->waiting();
    held_reserve_.settle(--held_events_, max_held_events);
    waiting_.erase(each);
  }
}

bool keyed_group::router::accepts(const std::string& key, const node& x) {
  const bool is_request = x.type->kind == node_kind::request;
  // A partition that runs beside its owner would lose most conflicts, and then the message.
  if (!is_request && group_.limits_.always > 0 && !group_.limits_.alone)
    return rules().knows_hosts() && !rules().is_foreign(key, now());
  if (const auto own = spares_singleton() ? group_.all_.find(key) : group_.all_.end();
      own != group_.all_.end() && !is_callback(x, *own->second.actor))
    return false;
  const call_mark* const mark = is_request ? static_cast<const request&>(x).mark() : nullptr;
  if (mark && mark->is_offer)
    return departures_.contains(key) ? departures_.accepts_late_request(key, x) : has_actor(key);
  if (!rules().hands_over()) return !is_request || !leaving_;
  if (group_.limits_.alone) {
    const singleton_claim claim = rules().state().claim;
    if (claim == singleton_claim::releasing) return !rules().may_release();
    return !leaving_ && (durable_ || claim == singleton_claim::running);
  }
  if (leaving_ && !rules().has_successor()) {
    const placement::destination to = rules().route(key, now());
    return has_actor(key) ||
           (to.what == placement::destination::kind::send && to.node == placement::here);
  }
  // The sender may route by an earlier view, or may be unable to reach the owner.
  if (!rules().may_release() || (!leaving_ && !rules().is_agreed())) return true;
  if (departures_.contains(key))
    return is_request ? departures_.accepts_late_request(key, x) : has_actor(key);
  return has_actor(key) || !rules().is_foreign(key, now());
}

/// A singleton whose subtree cannot start would pass its messages on to actors that never run. They
/// wait for its move instead.
bool keyed_group::router::spares_singleton() const {
  return singleton_.expects_move(now()) && rules().has_successor();
}

bool keyed_group::router::has_actor(const std::string& key) const {
  const auto found = group_.all_.find(key);
  return found != group_.all_.end() && !found->second.leaving && !has_ended(found->second);
}

/// Makes sure that an actor ends which a node with another view has used here.
void keyed_group::router::note_forwarded(const std::string& key, node& x) {
  const bool is_handed_over = rules().hands_over() && !group_.limits_.alone;
  if (group_.limits_.alone) {
    if (rules().state().claim != singleton_claim::none) return;
    departures_.put_off(key, now() + (leaving_ ? 0 : spare_singleton_ms));
    schedule_scan(0);
  } else if (departures_.contains(key)) {
    if (is_handed_over && x.type->kind == node_kind::request)
      departures_.add_late_request(key, static_cast<request&>(x));
    else if (group_.limits_.always == 0)
      departures_.put_off(key, now() + (leaving_ || is_handed_over ? 0 : passivation_delay));
  } else if (leaving_) {
    schedule_scan(departure_poll_interval);
  } else if (group_.limits_.always == 0 && !group_.all_.contains(key) &&
             rules().is_foreign(key, now())) {
    schedule_scan(passivation_delay);
  }
}

// ---- changes of the placement -------------------------------------------------------------------

void keyed_group::router::update_nodes(group_peers&& elsewhere) {
  hold_ = elsewhere.hold;
  drained_ = elsewhere.drained;
  told_empty_ = false;
  if (!std::exchange(leaving_, elsewhere.leaving)) drained_at_ = now();
  wrong_store_ = durable_ && elsewhere.wrong_store;
  placed_.update(std::move(elsewhere.members));
  departures_.cancel_if([this](const std::string& key) { return !rules().is_foreign(key, now()); });
  if (!rules().hands_over()) {
    // These move without waiting for a request.
    if (group_.limits_.always > 0 || hold_ == group_hold::held_back) list_departures();
    if (group_.limits_.always == 0) scan_at_ = now() + (leaving_ ? 0 : passivation_delay);
    // A partition's previous owner gets time to close it, unless it cannot.
    else schedule_scan(leaving_ || rules().has_lost_host() ? 0 : passivation_delay);
  }
  on_placement();
  for (const std::uint32_t partition : rules().closed_elsewhere())
    if (partition < group_.limits_.always && group_.cell_->state() == cell_state::running)
      group_.start_if_served(std::to_string(partition));
}

void keyed_group::router::on_partition_closed(const std::string& key) {
  if (!rules().is_foreign(key, now())) return;
  rules().on_partition_closed(static_cast<std::uint32_t>(number_in(key)));
  placed_.publish();
}

void keyed_group::router::on_placement() {
  review();
  serve();
}

void keyed_group::router::schedule_scan(tick delay) {
  if (scan_at_ && scan_at_ <= now() + delay) return;
  scan_at_ = now() + delay;
  set_alarm();
}

void keyed_group::router::list_departures() {
  for (const auto& [key, e] : group_.all_)
    if (rules().is_foreign(key, now())) departures_.add(key, now());
}

void keyed_group::router::review() {
  const bool is_scan_due = scan_at_ && scan_at_ <= now();
  if (is_scan_due) scan_at_ = 0;
  review_at_ = 0;
  if (group_.cell_->state() != cell_state::running) return;
  if (group_.limits_.alone) {
    review_singleton();
  } else if (rules().hands_over()) {
    review_plain_keys(is_scan_due);
  } else {
    was_agreed_ = false;
    if (is_scan_due) list_departures();
    if (departures_.advance(true, false))
      schedule_scan(leaving_ ? departure_poll_interval : passivation_delay);
  }
  if (group_.limits_.always > 0) {
    group_.at_home_.clear();
    for (std::uint32_t i = 0; i < group_.limits_.always; ++i)
      if (serves(std::to_string(i))) group_.at_home_.push_back(i);
    if (is_scan_due) group_.start_always_on();
    if (!std::exchange(knew_hosts_, rules().knows_hosts()) && knew_hosts_)
      schedule_scan(passivation_delay);
    schedule_scan(placement_check_interval);
  }
  if (!departures_.empty())
    review_at_ = now() + departure_poll_interval + static_cast<tick>(departures_.size() / 100);
  if (group_.has_shards_) publish_stalls();
  placed_.publish();
}

void keyed_group::router::review_plain_keys(bool is_scan_due) {
  const bool has_agreed = !std::exchange(was_agreed_, rules().is_agreed()) && was_agreed_;
  // While the nodes disagree, a node that cannot reach the owner keeps the actors that it uses.
  const bool is_strict = was_agreed_ || leaving_;
  if (rules().may_release()) {
    const bool is_new_view = std::exchange(scanned_view_, rules().view()) != rules().view();
    if (is_new_view || has_agreed || (is_scan_due && is_strict)) list_departures();
  }
  // If a key and a singleton called each other in `stopping`, neither would have a successor.
  const bool is_singleton_first =
      context_.departing_singletons > 0 && now() - drained_at_ < singleton_head_start_ms;
  if (departures_.advance(rules().may_release() && !is_singleton_first,
                          is_strict || !rules().may_release()))
    schedule_scan(passivation_delay);
  if (!rules().may_release()) return;
  std::vector<std::string_view> kept = departures_.keys();
  if (rules().is_last_resort())
    for (const auto& [key, e] : group_.all_) kept.emplace_back(key);
  rules().on_kept_keys(kept, now());
}

void keyed_group::router::count_departing_singleton(bool is_departing) {
  if (std::exchange(is_singleton_departing_, is_departing) == is_departing) return;
  if (is_departing) ++context_.departing_singletons;
  else --context_.departing_singletons;
}

void keyed_group::router::review_singleton() {
  if (!rules().is_foreign(singleton_key, now()))
    departures_.cancel_if([](const std::string&) { return true; });
  else if (group_.all_.contains(singleton_key)) departures_.add(singleton_key, now());
  placed_.publish();  // its flush may allow the release
  if (departures_.advance(rules().may_release(), false)) schedule_scan(departure_poll_interval);
  count_departing_singleton(leaving_ && !departures_.empty());
  const auto found = group_.all_.find(singleton_key);
  if (found != group_.all_.end()) {
    if (found->second.leaving) rules().on_release_required(now());
    else report_start(singleton_.on_time(now()));
    return;
  }
  singleton_.on_left();
  if (!serves(singleton_key)) rules().on_released(now());
  placed_.publish();
  if (!serves(singleton_key)) return;
  singleton_.on_attempt(now());
  if (singleton_.expects_move(now())) schedule_scan(singleton_progress::move_ms);
  group_.start_always_on();
}

bool keyed_group::router::lets_depart(const std::string& key) {
  if (!rules().is_foreign(key, now())) return false;
  departures_.add(key, now());
  review_soon();
  return true;
}

void keyed_group::router::review_soon() {
  if (departures_.size() >= many_departures || (!leaving_ && departures_.empty())) return;
  review_at_ = now();
  set_alarm();
}

void keyed_group::router::on_singleton_ended(bool is_for_good) {
  if (is_for_good) rules().on_released(now());
  else rules().on_lease(0, now());
  review_at_ = now();
  set_alarm();
}

void keyed_group::router::on_lease_news(std::uint64_t term) {
  if (term == lease_news::wanted_elsewhere) rules().on_release_required(now());
  else rules().on_lease(term, now());
  on_placement();
}

// ---- reports ------------------------------------------------------------------------------------

void keyed_group::router::publish_stalls() {
  shard_stalls::hosts all{.is_singleton = group_.limits_.alone};
  const placement::destination holder = rules().route(singleton_key, now());
  const bool has_holder = all.is_singleton && holder.what == placement::destination::kind::send;
  for (std::size_t i = 0; i < rules().candidates().size(); ++i) {
    const std::uint32_t node = rules().candidate_nodes()[i];
    if (has_holder && node != holder.node) continue;
    all.nodes.push_back(rules().candidates()[i]);
    all.stalled.push_back(placed_.stalled_shards(node));
  }
  context_.stalls.update(group_.cell_->id(), std::move(all));
}

/// On a drained node, tells the registry once nothing is left to hand over, or no node can take it.
void keyed_group::router::tell_if_empty() {
  if (!leaving_ || told_empty_ || !registry_) return;
  const placement_state& own = rules().state();
  if (rules().has_successor() && (!own.is_sealed || own.keeps_any() || !group_.all_.empty()))
    return;
  told_empty_ = true;
  registry_->send(new event_node<group_emptied>({detail_ref::make<group_ref>(group_.cell_)}));
}

void keyed_group::router::follow_singleton_start(const control_node& report, bool is_leaving) {
  const auto* const news = report.type == &subtree_news::type_record
                               ? static_cast<const subtree_news*>(&report)
                               : nullptr;
  const bool is_exhausted = !news && report.reason.what() == exit_reason::kind::exhausted;
  const auto start =
      news ? singleton_.on_subtree(news->number, news->now, rules().has_given_way(), now())
           : singleton_.on_report(report.report, is_exhausted, now());
  if (is_leaving || start == singleton_progress::outcome::open) return;
  report_start(start);
  if (singleton_.expects_move(now())) schedule_scan(singleton_progress::move_ms);
  if (!waiting_.empty()) serve();
}

void keyed_group::router::report_start(singleton_progress::outcome start) {
  using enum singleton_progress::outcome;
  if (!registry_ || start == open) return;
  registry_->send(new event_node<singleton_start>(
      {detail_ref::make<group_ref>(group_.cell_), start == failed}));
  if (start == started && context_.nodes > 1 && listens(*group_.cell_, log_level::info))
    log(*group_.cell_, log_level::info, "the singleton has started on this node", {});
}

}  // namespace coppice::detail
