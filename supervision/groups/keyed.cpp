// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/key_router_private.hpp>

#include <coppice/actors/detail/core.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::size_t longest_key = 256;
/// For an actor that is being put away: as many as a mailbox holds by default.
constexpr std::size_t most_in_line = 10'000;

/// The key as one segment of a path, and one piece of a log's line.
std::string id_of(const std::string& key) {
  constexpr std::size_t longest_id = 64;
  constexpr char digits[] = "0123456789ABCDEF";
  std::string id;
  for (const char c : key) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte > ' ' && byte != '/' && byte != '%' && byte != 0x7f) id += c;
    else (id += '%').append({digits[byte >> 4], digits[byte & 15]});
    if (id.size() > longest_id) return id.substr(0, longest_id - 3) + "...";
  }
  return id;
}

}  // namespace

keyed_group::keyed_group(const supervisor_place& where, builder build, const keyed_limits& limits,
                         bool durable, maker make, waker wake)
    : supervisor(where, std::move(build)),
      limits_(limits),
      make_(make),
      wake_(wake),
      desk_(context_of(*cell_).nodes > 1 ? new desk{*this, limits.runs_here, durable} : nullptr) {
  alarm_.owner = this;
  alarm_.resume = [](waiting& w) { static_cast<alarm&>(w).owner->on_alarm(); };
  if (limits_.always > 0 && !desk_) tell_itself({});  // a desk hears first who else is there
}

keyed_group::~keyed_group() {
  alarm_.forget();
  for (auto& [key, e] : all_)
    for (node* x : e.line) refuse(x, errc::stopped, "the group ended while the event waited");
}

void keyed_group::refuse(node* x, errc code, std::string why) const {
  if (x->type->kind == node_kind::request)
    return answer_failed(static_cast<request*>(x), code, make_cause(std::move(why), path()));
  cell_->home().dead(dead_letter_reason::stopped, x->type->event, cell_);
  destroy(x);
}

dispatch_result keyed_group::take(std::string&& key, node* x, bool sent_on) {
  if (x->type->kind == node_kind::request) {
    cell_->detach_in_hand();
    static_cast<request*>(x)->stage = request_stage::waiting;
  }
  if (key.empty() || key.size() > longest_key)
    refuse(x, errc::invalid,
           "a key has 1 to " + std::to_string(longest_key) + " bytes; this one has " +
               std::to_string(key.size()));
  else if (!desk_) serve(std::move(key), x);
  else desk_->take(std::move(key), x, sent_on);
  return dispatch_result::kept;
}

void keyed_group::serve(std::string&& key, node* x) {
  if (entry* const e = find_or_make(std::move(key))) {
    if (const tick now = cell_->now(); e->asked_at != now) {
      e->asked_at = now;
      by_age_.splice(by_age_.end(), by_age_, e->place);
    }
    if (!e->leaving) return give(*e, x);
    if (e->line.size() == most_in_line)
      return refuse(x, errc::overloaded,
                    std::to_string(most_in_line) + " events wait for an actor that is put away");
    e->line.push_back(x);
  } else {
    refuse(x, errc::limit,
           "it has " + std::to_string(limits_.most) +
               " actors, as many as `most` allows, and all of them are at work");
  }
}

/// One sender's asks for a key arrive in their order, also if some of them are sent again.
bool keyed_group::comes_in_turn(entry& e, const call_mark& which) {
  auto last = std::find_if(e.arrived.begin(), e.arrived.end(),
                           [&](const auto& a) { return a.first == which.from; });
  if (which.after > (last == e.arrived.end() ? 0 : last->second)) return false;
  if (last == e.arrived.end()) e.arrived.emplace_back(which.from, which.number);
  else last->second = std::max(last->second, which.number);
  return true;
}

void keyed_group::give(entry& to, node* x) const {
  if (x->type->kind != node_kind::request) return to.actor->send(x);
  auto* const r = static_cast<request*>(x);
  const call_mark* const which = r->mark();
  if (which && which->is_sent_on() && context_of(*cell_).rules.one_place_at_a_time &&
      !comes_in_turn(to, *which))
    return refuse(x, errc::moved, "an ask that comes before it is still on its way");
  // Only the actor knows whether its handler really waits.
  const bool may_be_cycle = waits_for(*to.actor, *r);
  to.actor->ask(r);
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

/// Null: there are too many.
keyed_group::entry* keyed_group::find_or_make(std::string&& key) {
  if (const auto found = all_.find(key); found != all_.end()) {
    entry& e = found->second;
    // Somebody has ended it by hand.
    if (has_ended(e)) remake(e);
    return &e;
  }
  if (all_.size() >= limits_.most && !put_away_oldest()) return nullptr;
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
  e.index = start_named({&type, made_by}, id_of(key));
  e.actor = cell_ptr{child_at(e.index)};
  if (e.index >= by_index_.size()) by_index_.resize(e.index + 1);
  by_index_[e.index] = &e;
}

// ---- putting away -----------------------------------------------------------------------------

/// A parked actor is idle too. One that waits for its restart may have events to replay.
bool keyed_group::is_idle(const entry& e) const {
  if (e.leaving) return false;
  const cell& child = *e.actor;
  if (child.state() == cell_state::down) return supervises(e) && is_parked(e.index);
  return child.state() == cell_state::running && child.is_idle() && child.waits() == 0;
}

/// By itself, or by somebody's hand.
bool keyed_group::has_ended(const entry& e) {
  return !e.leaving && e.actor->state() == cell_state::ended;
}

void keyed_group::forget(entry& e) {
  if (by_index_[e.index] == &e) by_index_[e.index] = nullptr;
  by_age_.erase(e.place);
  all_.erase(all_.find(*e.key));
}

/// False: those that were asked longest ago are all at work.
bool keyed_group::put_away_oldest() {
  constexpr int most_looked_at = 64;
  int looked_at = 0;
  for (auto at = by_age_.begin(); at != by_age_.end() && looked_at < most_looked_at; ++looked_at) {
    entry& e = **at++;
    if (has_ended(e)) {
      forget(e);
      return true;
    }
    // A busy actor goes to the back as well, or 64 of them would hide all idle ones.
    by_age_.splice(by_age_.end(), by_age_, e.place);
    e.asked_at = cell_->now();
    if (!is_idle(e)) continue;
    leave(e);
    return true;
  }
  return false;
}

void keyed_group::on_alarm() {
  while (!by_age_.empty()) {
    entry& e = *by_age_.front();
    if (e.asked_at + limits_.idle.count() > cell_->now()) break;
    if (has_ended(e)) {
      forget(e);
      continue;
    }
    // One at work, or that is leaving already, is looked at again later.
    e.asked_at = cell_->now();
    by_age_.splice(by_age_.end(), by_age_, e.place);
    if (is_idle(e)) leave(e);
  }
  set_alarm();
}

void keyed_group::set_alarm() {
  if (limits_.always > 0) return;
  if (by_age_.empty() || alarm_.previous) return;
  alarm_.complete = false;
  cell_->expect(alarm_, by_age_.front()->asked_at + limits_.idle.count() + 1);
}

bool keyed_group::is_at_work(const std::string& key) const {
  const auto found = all_.find(key);
  return found != all_.end() && !has_ended(found->second) && !is_idle(found->second);
}

/// Those that are at work stay; but for those that always are, and end in order.
void keyed_group::put_away_all_that(const std::function<bool(const std::string& key)>& leaves) {
  for (auto at = by_age_.begin(); at != by_age_.end();) {
    entry& e = **at++;
    if (!leaves(*e.key) || e.leaving) continue;
    if (has_ended(e)) {
      forget(e);
    } else if (limits_.always > 0 || is_idle(e)) {
      leave(e);
    }
  }
}

/// One that waits for its restart is gone at once, and nobody reports it.
void keyed_group::leave(entry& e) {
  e.leaving = true;
  put_away(e.index);
  if (!supervises(e)) forget(e);
}

bool keyed_group::serves(const std::string& key) {
  return desk_ ? desk_->serves(key) : limits_.runs_here;
}

/// Of those that always run, this node's.
void keyed_group::keep_up() {
  at_home_.clear();
  for (std::uint32_t i = 0; i < limits_.always; ++i)
    if (std::string key = std::to_string(i); serves(key)) {
      at_home_.push_back(i);
      const bool runs = all_.contains(key);
      const entry* const e = find_or_make(std::move(key));
      if (runs && e && !e->leaving) wake_(*e->actor);
    }
}

std::string keyed_group::any_key(const call_mark* mark) {
  if (mark && !mark->lane.empty()) return std::to_string(route_hash(mark->lane) % limits_.always);
  constexpr std::uint32_t in_a_row = 200;  // what one actor has at a time is one commit
  const std::uint32_t turn = turn_++ / in_a_row;
  return std::to_string(at_home_.empty() ? turn % limits_.always
                                         : at_home_[turn % at_home_.size()]);
}

void keyed_group::tell_itself(std::string key) {
  auto* const x = new notice_node<reopen>({std::move(key)}, incarnation());
  if (cell_->push(x) != lane::outcome::put) destroy(x);
}

done keyed_group::on(group_places&& elsewhere) {
  if (desk_) desk_->hear(std::move(elsewhere));
  return {};
}

group_state keyed_group::on(const look_at_group&) {
  group_state s;
  if (desk_) s = desk_->state();
  s.copies = s.running = static_cast<std::uint32_t>(all_.size());
  return s;
}

/// The supervisor comes last: what it does may destroy this.
void keyed_group::child_report(control_node& report) {
  if (report.type == &group_news::type_record) {
    auto& news = static_cast<group_news&>(report);
    open_ask x = std::exchange(news.returned, {});
    if (x.what) desk_->came_back(std::move(x), news.from_place);
    else desk_->serve();
    return;
  }
  entry* const e = report.index < by_index_.size() ? by_index_[report.index] : nullptr;
  const bool failed = report.report == report_kind::start_failed;
  if (desk_ && limits_.alone && e && !e->leaving &&
      (failed || report.report == report_kind::started))
    desk_->report_singleton_start(failed);
  if (e && report.report != report_kind::started && e->actor == report.from) {
    const bool is_back = limits_.always > 0 && serves(*e->key);  // it has been put away in vain
    if (e->leaving && e->line.empty() && !is_back) {
      forget(*e);
      if (desk_) desk_->tell_if_empty();
    } else if (e->leaving || limits_.always > 0) {
      tell_itself(*e->key);  // one that always runs may be served by another node by now
    }
  }
  supervisor::child_report(report);
}

void keyed_group::on(const reopen& r) {
  if (r.key.empty()) return keep_up();
  const auto found = all_.find(r.key);
  if (found == all_.end()) return;
  entry& e = found->second;
  if (!e.leaving) {
    if (!serves(r.key)) leave(e);
    return;
  }
  if (supervises(e)) return;  // it is told again
  remake(e);
  for (node* x : std::exchange(e.line, {})) give(e, x);
}

}  // namespace coppice::detail
