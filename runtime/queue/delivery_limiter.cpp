// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/delivery_limiter.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/base/detail/process_id.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>
#include <coppice/supervision/guard/guard_rules_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// The longest delay between two probes of an unavailable consumer. A probe is one delivery.
constexpr std::chrono::milliseconds max_probe_delay{30'000};

guard_options breaker_of(const queue_options& q) {
  guard_options g;
  g.breaker = {std::min(q.retry.initial_delay, max_probe_delay),
               std::min(q.retry.max_delay, max_probe_delay), 1};
  return g;
}

/// Begins with the id that the process would have in a crash report.
std::uint64_t new_owner_id(core& home) {
  const std::uint64_t id = new_incarnation_id(home);
  return home.screen ? std::uint64_t{home.screen->process_id()} << 32 |
                           static_cast<std::uint32_t>(id ^ id >> 32)
                     : id;
}

metric_series& series(cell& group, const queue_options& q, metric_kind kind, const char* name,
                      const char* help) {
  return group.home().metrics.own(kind, name, help, {{"queue", q.id}});
}

}  // namespace

delivery_limiter::delivery_limiter(cell& group, const queue_options& how, cell_ptr to,
                                   const event_type& what, const schema& fields, outbox_source rows)
    : spec(how),
      progress(
          queue_registry::of(group.home()).track_progress(how.id, how.attempt_timeout.count())),
      gate_slot(group.home().attempts.slot_of(how.id)),
      path(group.path() + '/' + how.id),
      consumer(std::move(to)),
      event(what),
      event_schema(fields),
      incarnation(new_owner_id(group.home())),
      awaits_build_check(queue_registry::of(group.home()).awaits_build_check),
      source(std::move(rows)),
      waiting(series(group, how, metric_kind::gauge, "coppice_queue_waiting",
                     "Events waiting in the queue's partitions on this node.")),
      awaiting_retry(series(group, how, metric_kind::gauge, "coppice_queue_aside",
                            "Events on this node that have failed and await a retry.")),
      in_flight(series(group, how, metric_kind::gauge, "coppice_queue_in_hand",
                       "Events in flight from this node to a consumer.")),
      dead(series(group, how, metric_kind::gauge, "coppice_queue_dead",
                  "Dead letters in the queue's partitions on this node.")),
      paused(series(group, how, metric_kind::gauge, "coppice_queue_paused",
                    "Partitions on this node that an operator has paused.")),
      enqueued(series(group, how, metric_kind::counter, "coppice_queue_put_total",
                      "Events enqueued on this node.")),
      handled(series(group, how, metric_kind::counter, "coppice_queue_handled_total",
                     "Events that a consumer has handled.")),
      failures(series(group, how, metric_kind::counter, "coppice_queue_failures_total",
                      "Failed delivery attempts.")),
      deleted(
          series(group, how, metric_kind::counter, "coppice_queue_letters_deleted_total",
                 "Dead letters that were deleted: too old, too many, or dropped by a command.")),
      refused(series(group, how, metric_kind::counter, "coppice_queue_refused_total",
                     "Messages that a queue has refused: it was full, or they were too large.")),
      delay_(series(
          group, how, metric_kind::histogram, "coppice_queue_delay_seconds",
          "Time from enqueueing a message, or taking it from an outbox, to its first delivery.")),
      breaker_(new guard_rules{breaker_of(how)}) {}

void delivery_limiter::observe_delay(std::int64_t ms) noexcept {
  // The clock of the node that enqueued it may be ahead.
  delay_.observe(static_cast<double>(std::max<std::int64_t>(ms, 0)) / 1'000);
}

delivery_limiter::~delivery_limiter() = default;

delivery_limiter::entry delivery_limiter::enter(waiter& s, tick now) {
  std::vector<cell_ptr> to_wake;
  std::unique_lock lock{mutex_};
  window_.advance(now);
  while (cell_ptr next = grant_permit()) to_wake.push_back(std::move(next));
  const entry how = take_permit(s, now);
  if (how == entry::breaker_open) to_wake.push_back(release_permit());
  lock.unlock();
  for (const cell_ptr& who : to_wake) wake_partition(who);
  return how;
}

bool delivery_limiter::try_enter() {
  std::lock_guard lock{mutex_};
  const bool is_free = waiters_.empty() && used_ < window_.size() && !breaker_->is_breaker_open();
  if (is_free) ++used_;
  return is_free;
}

delivery_limiter::entry delivery_limiter::take_permit(waiter& s, tick now) {
  if (!std::exchange(s.granted, false)) {
    if (!waiters_.empty() || used_ >= window_.size()) {
      if (!std::exchange(s.waits, true)) waiters_.push_back(&s);
      return entry::wait;
    }
    ++used_;
  }
  switch (breaker_->enter(now)) {
    case guard_rules::entry::allowed: return entry::allowed;
    case guard_rules::entry::probe: return entry::probe;
    default: break;
  }
  if (!std::exchange(s.awaits_breaker, true)) suspended_waiters_.push_back(&s);
  return entry::breaker_open;
}

cell_ptr delivery_limiter::release_permit() {
  --used_;
  return grant_permit();
}

cell_ptr delivery_limiter::grant_permit() {
  if (waiters_.empty() || used_ >= window_.size()) return {};
  ++used_;
  waiter& next = *waiters_.front();
  waiters_.pop_front();
  next.waits = false;
  next.granted = true;
  return next.who;
}

void delivery_limiter::wake_partition(const cell_ptr& who) {
  if (!who) return;
  auto* const go = new event_node<resume_partition>({});
  if (who->push(go) != lane::outcome::put) destroy(go);  // the partition has stopped
}

void delivery_limiter::leave(tick now, outcome how, bool probe, std::uint64_t random) {
  std::vector<cell_ptr> to_wake;
  {
    std::lock_guard lock{mutex_};
    const bool was_tripped = breaker_->is_breaker_open();
    if (how == outcome::answered) window_.on_answered();
    if (how == outcome::shed) window_.on_shed(now, used_ - 1);
    // An open breaker would leave the consumer idle once it has handled the other deliveries.
    if (how == outcome::shed && used_ > 1) breaker_->ended_inconclusively(now, probe);
    else breaker_->ended(now, how == outcome::answered, probe, random);
    to_wake.push_back(release_permit());
    if (cell_ptr next = grant_permit()) to_wake.push_back(std::move(next));  // the window has grown
    if (was_tripped && !breaker_->is_breaker_open()) {
      for (waiter* const s : std::exchange(suspended_waiters_, {})) {
        s->awaits_breaker = false;
        to_wake.push_back(s->who);
      }
    }
  }
  for (const cell_ptr& who : to_wake) wake_partition(who);
}

void delivery_limiter::count_handled(tick now) noexcept {
  handled.add(1);
  progress->on_handled(now);
}

void delivery_limiter::give_back() {
  cell_ptr next;
  {
    std::lock_guard lock{mutex_};
    next = release_permit();
  }
  wake_partition(next);
}

std::uint32_t delivery_limiter::receiver_share() {
  std::lock_guard lock{mutex_};
  return share_of_receiver(spec.max_in_flight, used_);
}

bool delivery_limiter::release_stalled() {
  constexpr std::uint32_t max_stalled = 4'096;  // each keeps its message in memory
  cell_ptr next;
  {
    std::lock_guard lock{mutex_};
    if (waiters_.empty() || stalled_ == max_stalled) return false;
    ++stalled_;
    next = release_permit();
  }
  wake_partition(next);
  return true;
}

void delivery_limiter::reclaim_stalled() {
  std::lock_guard lock{mutex_};
  --stalled_;
  ++used_;
}

tick delivery_limiter::next_probe() {
  std::lock_guard lock{mutex_};
  return breaker_->next_probe();
}

void delivery_limiter::allow_probe() {
  std::lock_guard lock{mutex_};
  breaker_->allow_probe();
}

void delivery_limiter::forget(waiter& s) {
  cell_ptr next;
  {
    std::lock_guard lock{mutex_};
    if (std::exchange(s.waits, false)) std::erase(waiters_, &s);
    if (std::exchange(s.awaits_breaker, false)) std::erase(suspended_waiters_, &s);
    if (std::exchange(s.granted, false)) next = release_permit();
  }
  wake_partition(next);
}

}  // namespace coppice::detail
