// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/departures_private.hpp>

#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/supervision/groups/key_router_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// For a handler that is still running when the actor's `shutdown` time has passed.
constexpr tick last_handler_ms = 2'000;

/// Messages on their way from an actor back to its group. They are dead letters if the group ends.
struct returned_events {
  explicit returned_events(cell& from) noexcept : actor(&from) {}
  returned_events(const returned_events&) = delete;
  returned_events& operator=(const returned_events&) = delete;
  ~returned_events() {
    while (node* const x = first) {
      first = std::exchange(x->next, nullptr);
      discard(x, dead_letter_reason::stopped, *actor);
    }
  }

  const cell_ptr actor;
  node* first = nullptr;
};

}  // namespace

bool keyed_group::departures::advance(bool may_stop, bool keeps_successors) {
  bool has_new_actor = false;
  for (auto next = all_.begin(); next != all_.end();) {
    const auto each = next++;
    auto& [key, d] = *each;
    bool is_replaced = false;
    if (const auto found = group_.all_.find(key); found != group_.all_.end()) {
      entry& e = found->second;
      if (has_ended(e)) {
        group_.forget(e);
      } else if (e.leaving) {
        d.is_stopped = true;
      } else if (d.is_stopped && keeps_successors) {
        d = {group_.cell_->now()};
      } else if (d.is_stopped) {
        is_replaced = has_new_actor = true;
      } else if (may_stop && d.from <= group_.cell_->now() &&
                 (group_.limits_.always > 0 ? has_finished_mailbox(e, d)
                                            : has_finished_work(e, d))) {
        d.is_stopped = true;
        group_.leave(e);
      }
    }
    if (is_replaced || !group_.all_.contains(key)) all_.erase(each);
  }
  return has_new_actor;
}

/// Has `advance_work` called on the actor's thread, until it has finished the work.
template <class F>
bool keyed_group::departures::is_finished(cell& actor, departure& d, F advance_work) const {
  if (!d.work) d.work = std::make_shared<accepted_work>();
  if (d.work->now == accepted_work::stage::finished) return true;
  if (d.work.use_count() > 1) return false;  // the actor blocks its thread
  incarnation_ref::post_to_address(actor, [advance_work, work = d.work, &group = group_,
                                           to = incarnation_ref{*group_.cell_}]() noexcept {
    advance_work(*work);
    if (work->now == accepted_work::stage::finished)
      to.post([&group] { group.router_->review_soon(); });
  });
  return false;
}

/// A singleton that cannot start cannot finish its mailbox either, so its successor gets the
/// one-way messages.
bool keyed_group::departures::has_passed_on_events(const entry& e, departure& d) const {
  if (d.passed_on) return d.passed_on->expired();
  auto events = std::make_shared<returned_events>(*e.actor);
  d.passed_on = events;
  incarnation_ref::post_to_address(*e.actor, [events = std::move(events), &group = group_,
                                              to = incarnation_ref{*group_.cell_}]() noexcept {
    events->first = events->actor->take_named_events();
    to.post([events, &group] { group.router_->pass_on(std::exchange(events->first, nullptr)); });
  });
  return false;
}

/// An always-on actor may never be idle. Its stop waits for the running handler, and returns the
/// remaining requests to their senders.
bool keyed_group::departures::has_finished_mailbox(const entry& e, departure& d) const {
  cell& actor = *e.actor;
  if (d.stop_by == 0) d.stop_by = actor.now() + actor.shutdown_ms();
  if (workload_of(actor).has_delegated) return false;
  if (group_.limits_.alone)
    d.stop_by = std::min<tick>(d.stop_by, context_of(actor).finishing_until);
  if (actor.now() >= d.stop_by) return true;
  if (group_.router_->has_failed_to_start() && !has_passed_on_events(e, d)) return false;
  const bool is_running = actor.state() == cell_state::running;
  // One that waits for its lease must not get it any more.
  if (!actor.is_durable()) return !is_running || d.drain.is_finished(actor);
  if (group_.limits_.alone && is_running && actor.depth() > 0) return false;
  // The next owner may already write the record, so a commit can take several incarnations.
  return is_finished(actor, d, [&actor, is_singleton = group_.limits_.alone](accepted_work& work) {
    // A conflict ends a running handler, and only a further incarnation would repeat its message.
    if (is_singleton && actor.state() == cell_state::running && actor.has_turns()) return;
    if (!actor.has_unfinished_events()) work.now = accepted_work::stage::finished;
  });
}

bool keyed_group::departures::has_finished_work(const entry& e, departure& d) const {
  cell& actor = *e.actor;
  const workload left = workload_of(actor);
  const bool is_idle = group_.is_itself_idle(e) && !left.is_busy();
  const bool has_nothing_to_do = is_idle && !left.has_postponed();
  if (has_nothing_to_do && !actor.has_timers()) return true;
  if (!is_finished(actor, d, [&actor](accepted_work& work) { actor.follow(work); })) return false;
  if (!d.descendants.is_finished(actor)) return false;
  const tick now = actor.now();
  // A request in a reply slot may be answered by any later work.
  const bool owes_reply =
      has_requests_to_finish(e, d) || (now < e.replies_due && d.last_requests.use_count() > 1);
  if (has_nothing_to_do && !owes_reply) return true;
  if (d.stop_by == 0) d.stop_by = now + actor.shutdown_ms();
  if (now < d.stop_by || (owes_reply && !is_idle) || left.has_delegated) return false;
  // The actor may have answered late requests, and have left their work to its descendants.
  if (d.late_requests && !std::exchange(d.has_followed_late_work, true)) {
    d.descendants.extend(actor.shutdown_ms());
    if (!d.descendants.is_finished(actor)) return false;
  }
  incarnation_ref{actor}.post([&actor] {
    if (actor.has_turns()) actor.stop(exit_reason::shutdown(), actor.now() + last_handler_ms, true);
  });
  return true;
}

bool keyed_group::departures::has_requests_to_finish(const entry& e, const departure& d) const {
  return d.work && group_.cell_->now() < e.replies_due &&
         (!d.work->slot_requests.expired() || d.late_requests.use_count() > 1);
}

bool keyed_group::departures::is_overdue(const departure& d) const {
  return d.stop_by != 0 && group_.cell_->now() >= d.stop_by;
}

std::vector<std::string_view> keyed_group::departures::keys() const {
  std::vector<std::string_view> all;
  all.reserve(all_.size());
  for (const auto& [key, d] : all_) all.emplace_back(key);
  return all;
}

bool keyed_group::departures::accepts_late_request(const std::string& key, const node& x) const {
  const departure& d = all_.at(key);
  const auto found = group_.all_.find(key);
  if (found == group_.all_.end() || found->second.leaving) return false;
  const entry& e = found->second;
  if (has_ended(e)) return false;
  if (blocks_descendant(x, *e.actor)) return true;
  if (is_overdue(d) && !has_requests_to_finish(e, d)) return false;
  if (const tick end = context_of(*group_.cell_).late_requests_until;
      end != 0 && group_.cell_->now() >= end)
    return false;
  return e.actor->type().is_interleaved ||
         (d.work ? d.work->now >= accepted_work::stage::continuations : group_.is_itself_idle(e));
}

void keyed_group::departures::add_late_request(const std::string& key, request& x) {
  departure& d = all_.at(key);
  std::shared_ptr<const void>& token = is_overdue(d) ? d.last_requests : d.late_requests;
  if (!token) token = std::make_shared<char>();
  hold_until_answered(x, token);
}

}  // namespace coppice::detail
