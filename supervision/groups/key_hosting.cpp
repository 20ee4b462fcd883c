// SPDX-License-Identifier: BSD-3-Clause
// The router's part as a host: which forwarded messages it accepts, and which actors it starts and
// stops when keys move.
#include <coppice/supervision/groups/key_router_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/supervision/groups/key_buffer_private.hpp>
#include <coppice/supervision/groups/lease_news_private.hpp>
#include <coppice/supervision/groups/memory_states_private.hpp>

#include <algorithm>
#include <map>
#include <utility>

namespace coppice::detail {

namespace {

/// After a failure, other nodes may route a durable key differently for a moment. A second instance
/// is therefore passivated only after this delay.
constexpr tick passivation_delay = 1'000;
/// A second instance of a singleton stays for this long after another node has last used it.
constexpr tick spare_singleton_ms = 5'000;
/// How long a drained node's plain keys wait for its singletons to end.
constexpr tick singleton_head_start_ms = 2'000;
/// How often the group checks that its always-on actors are running on the right node.
constexpr tick placement_check_interval = 10'000;

const std::string singleton_key = "0";

}  // namespace

const node_type lease_news::type_record{&discard, nullptr, node_kind::control};

// ---- forwarded messages -------------------------------------------------------------------------

void keyed_group::router::accept(std::string&& key, node* x, bool was_held) {
  const bool is_request = x->type->kind == node_kind::request;
  if (durable_ && is_one_way(*x)) last_one_way_at_ = now();
  if (!accepts(key, is_request)) {
    if (!is_request) return take_event(std::move(key), x, was_held);
    return refuse(static_cast<request*>(x), errc::moved,
                  leaving_ ? "the node is being drained" : "the key has moved to another node");
  }
  // The key is needed afterwards only for a second instance.
  if (!moves_.contains(key) && !group_.limits_.alone &&
      (group_.all_.contains(key) || !rules().is_foreign(key, now())))
    return group_.serve(std::move(key), x, was_held);
  group_.serve(std::string{key}, x, was_held);
  note_forwarded(key);
}

bool keyed_group::router::accepts(const std::string& key, bool is_request) {
  if (moves_.is_transferring(key)) return false;
  const key_list& own = rules().own_keys();
  if (own.find(key) != key_listing::gone) return true;
  if (group_.limits_.alone) {
    const singleton_claim claim = rules().state().claim;
    if (claim == singleton_claim::releasing) return !rules().is_outdone();
    return !leaving_ && (durable_ || claim == singleton_claim::running);
  }
  // The sender may route by an earlier view, and the key will then be listed.
  if (rules().knows_hosts() && !own.is_sealed()) return true;
  // A partition that runs beside its owner would lose most conflicts, and then the message.
  if (!is_request && group_.limits_.always > 0)
    return rules().knows_hosts() && !rules().is_foreign(key, now());
  if (durable_) return !leaving_ || (!is_request && group_.all_.contains(key));
  if (group_.all_.contains(key) && !moves_.contains(key)) return true;
  // A sender with another view may be unable to reach the owner.
  return !rules().is_foreign(key, now()) || (!leaving_ && !own.is_agreed());
}

bool keyed_group::router::accepts_transfer(const std::string& key) {
  const bool is_next_holder = rules().state().claim == singleton_claim::waiting && !leaving_ &&
                              !moves_.is_transferring(key);
  return runs_here_ && hold_ == group_hold::none && (is_next_holder || accepts(key, true));
}

void keyed_group::router::note_forwarded(const std::string& key) {
  if (!group_.all_.contains(key)) return;
  if (group_.limits_.alone) {
    if (rules().state().claim != singleton_claim::none) return;
    moves_.add_unlisted(key, now() + (leaving_ ? 0 : spare_singleton_ms));
  } else if (rules().own_keys().is_sealed() && rules().is_foreign(key, now())) {
    moves_.add_unlisted(key, now() + (leaving_ ? 0 : passivation_delay));
  }
  if (moves_.contains(key) && review_at_ == 0) review_soon();
}

bool keyed_group::router::runs(const std::string& key) {
  const auto found = group_.all_.find(key);
  return !group_.limits_.alone && found != group_.all_.end() && !found->second.leaving &&
         !has_ended(found->second) && !rules().is_foreign(key, now());
}

// ---- messages without a key ---------------------------------------------------------------------

/// `max_in_flight` applies to each node, so each host gets the same share of a backlog.
std::uint32_t keyed_group::router::choose_partition() {
  const std::uint32_t turn = keyless_sent_++;
  const std::size_t hosts = partitions_by_host_.size();
  if (hosts == 0) return turn / messages_in_a_row % group_.limits_.always;
  // Nodes that cannot reach each other would otherwise contest the same partition.
  const std::uint64_t offset = route_hash(context_.node);
  const std::vector<std::uint32_t>& keys = partitions_by_host_[(offset + turn) % hosts];
  return keys[(offset + turn / hosts / messages_in_a_row) % keys.size()];
}

// ---- changes of the placement -------------------------------------------------------------------

void keyed_group::router::update_nodes(group_peers&& elsewhere) {
  const bool has_new_hold = std::exchange(hold_, elsewhere.hold) != elsewhere.hold;
  drained_ = elsewhere.drained;
  told_empty_ = false;
  if (!std::exchange(leaving_, elsewhere.leaving)) drained_at_ = now();
  wrong_store_ = durable_ && elsewhere.wrong_store;
  const std::uint64_t routes = rules().routes_version();
  placed_.update(std::move(elsewhere.members));
  const bool has_new_routes = has_new_hold || routes != rules().routes_version();
  // A bypass begins and ends without a new view, and leaves second instances.
  if ((durable_ || is_held_back()) && has_new_routes)
    schedule_scan(leaving_ || is_held_back() || group_.limits_.always > 0 ? 0 : passivation_delay);
  const std::vector<listed_key> none;
  on_placement(has_new_routes || group_.limits_.alone ? nullptr : &none);
  for (const std::uint32_t partition : rules().closed_elsewhere())
    if (partition < group_.limits_.always && group_.cell_->state() == cell_state::running)
      group_.start_if_served(std::to_string(partition));
}

void keyed_group::router::on_placement(const std::vector<listed_key>* keys) {
  review();
  if (!keys) serve_all();
  else
    for (const listed_key& each : *keys) serve(each.key, true);
  set_alarm();
}

void keyed_group::router::on_key_left(const std::string& key) {
  serve(key, true);
  review_soon();
}

void keyed_group::router::on_held(const std::string& key, const node& x, bool must_end) {
  moves_.on_held(key, x, must_end);
  review_at_ = review_at_ == 0 ? moves_.next_due() : std::min(review_at_, moves_.next_due());
  set_alarm();
}

void keyed_group::router::schedule_scan(tick delay) {
  if (scan_at_ && scan_at_ <= now() + delay) return;
  scan_at_ = now() + delay;
  set_alarm();
}

void keyed_group::router::review_soon() {
  review_at_ = now();
  set_alarm();
}

void keyed_group::router::review() {
  const bool is_scan_due = scan_at_ && scan_at_ <= now();
  if (is_scan_due) scan_at_ = 0;
  review_at_ = 0;
  if (group_.cell_->state() != cell_state::running) return;
  if (group_.limits_.alone) review_singleton();
  else review_keys(is_scan_due);
  if (group_.limits_.always > 0) review_partitions(is_scan_due);
  group_.expire_placeholders();
  review_at_ = moves_.next_due();
  if (!group_.blocked_.empty() && (review_at_ == 0 || review_at_ > now() + placement::poll_ms))
    review_at_ = now() + placement::poll_ms;
  if (group_.has_shards_) publish_stalls();
  tell_if_empty();
  placed_.publish();
}

void keyed_group::router::review_keys(bool is_scan_due) {
  const key_list& own = rules().own_keys();
  const bool has_agreed = !std::exchange(was_agreed_, own.is_agreed()) && was_agreed_;
  // While the nodes disagree, a node that cannot reach the owner keeps the actors that it uses.
  const bool lists =
      own.is_sealed() && (std::exchange(listed_view_, rules().view()) != rules().view() ||
                          (has_agreed && !durable_ && !moves_.empty()));
  if (!own.is_sealed()) listed_view_ = 0;
  if (lists || (is_scan_due && (own.is_sealed() || is_held_back())))
    for (const auto& [key, e] : group_.all_) {
      if (!rules().is_foreign(key, now())) continue;
      if (lists) moves_.list(key);
      else if (!moves_.contains(key)) moves_.add_unlisted(key, now());
    }
  // If a key and a singleton called each other in `stopping`, neither would have a successor.
  moves_.advance(context_.departing_singletons == 0 ||
                 now() - drained_at_ >= singleton_head_start_ms);
  const std::uint64_t settled =
      rules().is_settled() && hold_ == group_hold::none ? rules().view() : 0;
  if (std::exchange(recovered_view_, settled) != settled && settled != 0 && group_.memory_ &&
      !leaving_)
    group_.memory_->recover();
}

bool keyed_group::router::may_recover(const std::string& key) {
  return rules().is_settled() && hold_ == group_hold::none && serves(key);
}

void keyed_group::router::on_possible_duplicates() {
  if (group_.memory_) group_.memory_->check_all();
}

/// Also for a singleton, whose one partition its own review has started.
void keyed_group::router::review_partitions(bool is_scan_due) {
  std::map<std::uint32_t, std::vector<std::uint32_t>> by_host;
  for (std::uint32_t i = 0; i < group_.limits_.always; ++i) {
    std::string key = std::to_string(i);
    if (const auto host = rules().owner_of(key, now())) by_host[*host].push_back(i);
    if (!serves(key) || moves_.contains(key)) continue;
    if (!group_.limits_.alone && knew_hosts_ && !group_.all_.contains(key))
      group_.start_if_served(std::move(key));
  }
  partitions_by_host_.clear();
  for (auto& [host, keys] : by_host) partitions_by_host_.push_back(std::move(keys));
  if (is_scan_due && rules().knows_hosts()) {
    knew_hosts_ = true;
    if (!group_.limits_.alone || !is_moving(singleton_key)) group_.start_always_on();
  }
  if (rules().knows_hosts())
    schedule_scan(knew_hosts_ ? placement_check_interval : passivation_delay);
}

bool keyed_group::router::lets_depart(const std::string& key) {
  // After a conflict, only the next incarnation can tell which messages the store has. So a durable
  // actor stays unless its key is foreign, even if this node does not serve it yet.
  if (!rules().is_foreign(key, now())) return durable_ || moves_.contains(key);
  if (!group_.limits_.alone && !moves_.contains(key) && rules().own_keys().is_sealed())
    moves_.add_unlisted(key, now());
  review_soon();
  return true;
}

bool keyed_group::router::on_left(entry& e, leftover* left) {
  const bool moves = moves_.on_ended(e, left);
  if (group_.limits_.alone) {
    singleton_.on_left();
    proven_at_ = 0;
    rules().on_released(now());
  } else if (group_.limits_.always > 0 && rules().is_foreign(*e.key, now()) &&
             rules().own_keys().find(*e.key) == key_listing::gone) {
    rules().on_partition_closed(static_cast<std::uint32_t>(number_in(*e.key)));
  }
  if (moves || leaving_ || group_.limits_.always > 0) review_soon();
  return moves;
}

/// The actors of a drained node go on to their owners, and so do the messages that wait here.
placement_shell::stop_work keyed_group::router::prepare_stop() {
  using enum placement_shell::stop_work;
  if (!rules().has_successor() && rules().knows_hosts()) {
    // All hosts are stopping, and would not wait for the messages behind a window.
    const bool is_sending = release_held_events();
    const bool is_receiving = now() < last_one_way_at_ + placement::poll_ms;
    return is_sending || is_receiving ? messages : none;
  }
  if (leaving_) moves_.hurry();
  if (leaving_ && moves_.has_actors()) return actors;
  // A sender that has paused routes by what it knew before, and so may still send to this node.
  const bool is_receiving = leaving_ && runs_here_ && !rules().own_keys().is_known_to_all();
  const auto is_moving = [this](const known_queue& q) {
    return rules().route(q.first, now()).what == placement::destination::kind::moving;
  };
  return (leaving_ && !moves_.empty()) || is_receiving || held_.size() + ledger_->one_way > 0 ||
                 ((leaving_ || !runs_here_) && group_.cell_->depth() > 0) ||
                 std::ranges::any_of(queues_, is_moving)
             ? messages
             : none;
}

// ---- singletons ---------------------------------------------------------------------------------

void keyed_group::router::count_departing_singleton(bool is_departing) {
  if (std::exchange(is_singleton_departing_, is_departing) == is_departing) return;
  if (is_departing) ++context_.departing_singletons;
  else --context_.departing_singletons;
}

/// The node that gets the lease must wait for a state that is here, also if this node has only lost
/// the lease. A move of the singleton then takes over the listing.
void keyed_group::router::review_singleton_state() {
  group_.memory_->await_predecessor(rules().is_listed_elsewhere(singleton_key));
  if (moves_.contains(singleton_key)) return;
  const bool lists =
      rules().state().claim == singleton_claim::waiting && group_.holds_state(singleton_key);
  if (lists != (rules().own_keys().find(singleton_key) != key_listing::gone))
    rules().own_keys().set(singleton_key, lists ? key_listing::held : key_listing::gone);
}

void keyed_group::router::review_singleton() {
  if (proven_at_ > now()) schedule_scan(proven_at_ - now());
  else if (std::exchange(proven_at_, 0) != 0) rules().on_started(now());
  if (const auto due = failures_.due(); due && now() < *due) {
    schedule_scan(*due - now());
  } else if (due && group_.all_.contains(singleton_key) && rules().give_way(now())) {
    failures_.give_up();
    log(group_, log_level::warning, "the singleton cannot start on this node; trying another node",
        {{"singleton", group_.path()}});
  }
  if (group_.all_.contains(singleton_key) && rules().is_foreign(singleton_key, now()) &&
      !moves_.contains(singleton_key)) {
    if (!rules().is_outdone()) moves_.list(singleton_key);
    else moves_.add_unlisted(singleton_key, now());
  }
  moves_.advance(true);
  if (group_.memory_) review_singleton_state();
  count_departing_singleton(leaving_ && moves_.has_actors());
  if (const auto found = group_.all_.find(singleton_key); found != group_.all_.end()) {
    if (found->second.leaving) rules().on_release_required(now());
    else report_start(singleton_.on_time(now()));
    return group_.flush(singleton_key);
  }
  if (!rules().has_given_way()) failures_ = {};
  if (!serves(singleton_key)) rules().on_released(now());
  if (!serves(singleton_key)) return;
  singleton_.on_attempt(now());
  schedule_scan(singleton_progress::move_ms);
  group_.start_always_on();
}

/// A subtree that cannot start would lose the messages that its singleton passes on.
bool keyed_group::router::spares_singleton() const {
  return singleton_.expects_move(now()) && rules().has_successor();
}

bool keyed_group::router::is_singleton_down() const {
  return singleton_.has_failed() ||
         (!durable_ && group_.all_.at(singleton_key).actor->state() != cell_state::running);
}

void keyed_group::router::on_lease_lost() {
  rules().on_lease(0, now());
  review_soon();
}

void keyed_group::router::on_lease_news(std::uint64_t term) {
  if (term == lease_news::wanted_elsewhere) {
    rules().on_release_required(now());
  } else {
    rules().on_lease(term, now());
    singleton_.on_attempt(now());
    schedule_scan(singleton_progress::move_ms);
  }
  on_placement(nullptr);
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
  if (rules().has_successor() &&
      (!rules().own_keys().is_sealed() || !moves_.empty() || !group_.all_.empty()))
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
  group_.flush(singleton_key);
  review_soon();
}

void keyed_group::router::report_start(singleton_progress::outcome start) {
  using enum singleton_progress::outcome;
  if (start == open) return;
  failures_.report(start == failed, now());
  proven_at_ = start == started ? now() + singleton_progress::relapse_ms : 0;
  if (start == started && context_.nodes > 1 && listens(*group_.cell_, log_level::info))
    log(*group_.cell_, log_level::info, "the singleton has started on this node", {});
}

}  // namespace coppice::detail
