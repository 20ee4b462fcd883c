// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/delivery_limiter.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/base/detail/process_id.hpp>
#include <coppice/runtime/durable/detail/schema.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/guard/guard_rules_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// The consumer is asked again at least so often: one event tells whether it is back.
constexpr std::chrono::milliseconds longest_rest{30'000};

guard_spec breaker_of(const queue_spec& q) {
  guard_spec g;
  g.breaker = {std::min(q.retry.first, longest_rest), std::min(q.retry.most, longest_rest), 1};
  return g;
}

metric_series& series(cell& group, const queue_spec& q, metric_kind kind, const char* name,
                      const char* help) {
  return group.home().metrics.own(kind, name, help, {{"queue", q.id}});
}

}  // namespace

delivery_limiter::delivery_limiter(cell& group, const queue_spec& how, cell_ptr to,
                                   const event_type& what, const schema& fields)
    : spec(how),
      gate_slot(group.home().attempts.slot_of(how.id)),
      path(group.path() + '/' + how.id),
      consumer(std::move(to)),
      event(what),
      own(fields),
      life(new_life(group.home())),
      waiting(series(group, how, metric_kind::gauge, "coppice_queue_waiting",
                     "Events of a queue that wait in lanes of this node.")),
      aside(series(group, how, metric_kind::gauge, "coppice_queue_aside",
                   "Those of them that have failed and wait for their next try.")),
      in_hand(series(group, how, metric_kind::gauge, "coppice_queue_in_hand",
                     "Those of them that a consumer has.")),
      dead(series(group, how, metric_kind::gauge, "coppice_queue_dead",
                  "Dead letters of a queue in lanes of this node.")),
      paused(series(group, how, metric_kind::gauge, "coppice_queue_paused",
                    "Lanes of this node that hand out nothing, by somebody's order.")),
      puts(series(group, how, metric_kind::counter, "coppice_queue_put_total",
                  "Events that lanes of this node have written down.")),
      handled(series(group, how, metric_kind::counter, "coppice_queue_handled_total",
                     "Events that a consumer has handled.")),
      failures(series(group, how, metric_kind::counter, "coppice_queue_failures_total",
                      "Tries that have failed.")),
      deleted(
          series(group, how, metric_kind::counter, "coppice_queue_letters_deleted_total",
                 "Dead letters that were deleted: too old, too many, or dropped by a command.")),
      refused(series(group, how, metric_kind::counter, "coppice_queue_refused_total",
                     "Messages that a queue has refused: it was full, or they were too large.")),
      breaker_(new guard_rules{breaker_of(how)}) {
  context_of(group).check_names_of(
      what, {own.names, [&fields](std::string_view shape, std::string_view names) {
               return schema_conflict({shape, names}, fields);
             }});
}

delivery_limiter::~delivery_limiter() = default;

delivery_limiter::entry delivery_limiter::enter(seat& s, tick now) {
  cell_ptr next;
  {
    std::lock_guard lock{guard_};
    if (!std::exchange(s.granted, false)) {
      if (!line_.empty() || used_ >= spec.in_hand) {
        if (!std::exchange(s.waits, true)) line_.push_back(&s);
        return entry::wait;
      }
      ++used_;
    }
    switch (breaker_->enter(now)) {
      case guard_rules::entry::open: return entry::open;
      case guard_rules::entry::probe: return entry::probe;
      default: break;
    }
    if (!std::exchange(s.rests, true)) resting_.push_back(&s);
    next = free_place();
  }
  tell(next);
  return entry::shut;
}

cell_ptr delivery_limiter::free_place() {
  if (line_.empty()) {
    --used_;
    return {};
  }
  seat& next = *line_.front();
  line_.pop_front();
  next.waits = false;
  next.granted = true;
  return next.who;
}

void delivery_limiter::tell(const cell_ptr& who) {
  if (!who) return;
  auto* const go = new event_node<resume_partition>({});
  if (who->push(go) != lane::outcome::put) destroy(go);  // it has ended, and needs no place
}

void delivery_limiter::leave(tick now, bool well, bool probe, std::uint64_t chance) {
  std::vector<cell_ptr> go_on;
  {
    std::lock_guard lock{guard_};
    const bool was_shut = breaker_->is_shut();
    breaker_->ended(now, well, probe, chance);
    go_on.push_back(free_place());
    if (was_shut && !breaker_->is_shut()) {
      for (seat* const s : std::exchange(resting_, {})) {
        s->rests = false;
        go_on.push_back(s->who);
      }
    }
  }
  for (const cell_ptr& who : go_on) tell(who);
}

void delivery_limiter::give_back() {
  cell_ptr next;
  {
    std::lock_guard lock{guard_};
    next = free_place();
  }
  tell(next);
}

tick delivery_limiter::next_probe() {
  std::lock_guard lock{guard_};
  return breaker_->next_probe();
}

void delivery_limiter::forget(seat& s) {
  cell_ptr next;
  {
    std::lock_guard lock{guard_};
    if (std::exchange(s.waits, false)) std::erase(line_, &s);
    if (std::exchange(s.rests, false)) std::erase(resting_, &s);
    if (std::exchange(s.granted, false)) next = free_place();
  }
  tell(next);
}

}  // namespace coppice::detail
