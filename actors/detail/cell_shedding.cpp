// SPDX-License-Identifier: BSD-3-Clause
// Load shedding in a mailbox. While it is on, the gate is closed, so that each sender passes
// through `push_or_shed`. While it is off, it adds nothing to a send.
#include <coppice/actors/detail/cell_private.hpp>

#include <algorithm>
#include <chrono>
#include <mutex>
#include <vector>

namespace coppice::detail {

namespace {

/// While the gate is closed, one of this many messages is timed for `coppice_waiting_seconds`.
constexpr std::uint32_t closed_gate_sampling = 16;

priority_level priority_in_mailbox(const node& x) noexcept {
  if (x.type->kind != node_kind::request) return never_shed;
  return shedding_priority(static_cast<const request&>(x));
}

tick deadline_in_mailbox(const node& x) noexcept {
  return has_caller(x) ? static_cast<const request&>(x).until : 0;
}

/// A handler that is suspended must not delay the refusal of those that wait behind it.
void schedule_sweep(cell& receiver, mailbox_shedding& s, tick after) {
  if (s.next_sweep != 0 || receiver.state() == cell_state::ended) return;
  s.next_sweep = receiver.now() + after;
  receiver.home().clock.arm(s.wake, this_worker.shard, s.next_sweep, &receiver);
}

bool is_overdue(const cell& receiver, const arrival_node& arrival, tick max_wait) noexcept {
  return max_wait > 0 && receiver.home().time() - arrival.at >= std::chrono::milliseconds{max_wait};
}

/// Called without the mutex, because a reply may run its caller on this thread.
void answer_shed(const std::vector<request*>& all, const cause_ptr& because) noexcept {
  for (request* const x : all) answer_failed(x, errc::overloaded, because);
}

}  // namespace

mailbox_shedding& cell::start_shedding(std::uint32_t max_wait_ms) {
  extras& e = more();
  if (!e.shedding) e.shedding = std::make_unique<mailbox_shedding>(*this, max_wait_ms);
  if (!is_shedding()) screening_.fetch_or(sheds, std::memory_order_release);
  gate_.store(0, std::memory_order_relaxed);  // each time, because a late sender may open it
  return *e.shedding;
}

lane::outcome cell::push_or_shed(node* x) noexcept {
  mailbox_shedding& s = *extras_->shedding;
  const priority_level priority = priority_in_mailbox(*x);
  const bool is_limited = s.admission.max_wait() > 0 && priority != never_shed;
  bool sampled = false;
  {
    const std::lock_guard lock{s.mutex};
    if (!s.admission.admit(priority, deadline_in_mailbox(*x), depth())) return lane::outcome::shed;
    sampled = s.arrivals++ % closed_gate_sampling == 0;
  }
  arrival_node* const arrival = sampled || is_limited ? new arrival_node{home().time()} : nullptr;
  if (arrival) arrival->sampled = sampled;
  const auto outcome =
      arrival ? lane_.push_behind(arrival, x, limit()) : lane_.push(x, true, limit());
  if (outcome != lane::outcome::put && outcome != lane::outcome::wake) {
    if (arrival) destroy(arrival);
    return outcome;
  }
  if (outcome == lane::outcome::wake) schedule();
  if (is_limited) {
    const std::lock_guard lock{s.mutex};
    schedule_sweep(*this, s, s.admission.max_wait());
  }
  return lane::outcome::put;
}

void cell::note_miss() {
  mailbox_shedding& s = start_shedding();
  const std::lock_guard lock{s.mutex};
  s.admission.on_miss();
}

/// Called at most once per tick. Measuring costs each sender a lock, so it begins only if the
/// backlog seems to take a good part of a request's time.
void cell::sample_backlog(const request& next) {
  const tick at = now();
  const auto elapsed = static_cast<std::uint16_t>(at - sampled_at_);
  const auto messages = static_cast<std::uint16_t>(handled() - handled_at_sample_);
  const bool was_backlogged = had_backlog_;
  sampled_at_ = static_cast<std::uint16_t>(at);
  handled_at_sample_ = static_cast<std::uint16_t>(handled());
  had_backlog_ = depth() > 1;
  if (!was_backlogged || !had_backlog_ || messages == 0 || type_->proxy ||
      next.type->event->priority == never_shed ||
      4 * tick{elapsed} * depth() / messages < next.until - at)
    return;
  mailbox_shedding& s = start_shedding();
  const std::lock_guard lock{s.mutex};
  s.admission.on_wait();
}

/// Requires the mutex.
void cell::stop_shedding_if_inactive() noexcept {
  const admission_control& admission = extras_->shedding->admission;
  if (!admission.is_active() && admission.max_wait() == 0)
    screening_.fetch_and(static_cast<std::uint8_t>(~sheds), std::memory_order_relaxed);
}

void cell::note_idle() noexcept {
  if (depth() > 0) return;  // they wait for a turn to end
  mailbox_shedding& s = *extras_->shedding;
  const std::lock_guard lock{s.mutex};
  s.admission.on_idle();
  stop_shedding_if_inactive();
}

void cell::note_down() noexcept {
  const std::lock_guard lock{extras_->shedding->mutex};
  extras_->shedding->admission.on_down();
}

/// Called for the message that is handled next. True: it was shed instead, and has been answered.
bool cell::shed_at_start(node* x) {
  if (!x->type->counted()) return false;
  const std::uint32_t behind = depth() - 1;
  if (!is_shedding() && behind == 0) return false;
  const priority_level priority = priority_in_mailbox(*x);
  mailbox_shedding& s = start_shedding();
  std::unique_lock lock{s.mutex};
  if (priority == priority_level::optional && behind > 0) s.admission.on_backlog();
  if (!s.admission.may_start(priority, deadline_in_mailbox(*x), behind)) {
    cause_ptr because = s.admission.shed_cause();
    lock.unlock();
    leaves_mailbox(*x);
    answer_failed(static_cast<request*>(x), errc::overloaded, std::move(because));
    return true;
  }
  const std::uint32_t open = open_turns() + 1;
  s.admission.on_start(open >= max_turns ? open : 1);
  const bool is_stricter = s.admission.tighten();
  if (priority != never_shed) s.admission.relax(deadline_in_mailbox(*x), behind);
  stop_shedding_if_inactive();
  lock.unlock();
  if (is_stricter) shed_waiting();
  return false;
}

void cell::shed_waiting() {
  mailbox_shedding& s = *extras_->shedding;
  std::vector<request*> shed;
  std::unique_lock lock{s.mutex};
  remove_requests([&](request* r, const arrival_node*, std::uint32_t ahead) {
    if (s.admission.admit(shedding_priority(*r), r->until, ahead)) return false;
    shed.push_back(r);
    return true;
  });
  const cause_ptr because = s.admission.shed_cause();
  lock.unlock();
  answer_shed(shed, because);
}

/// True: `x` has waited for `max_wait`, and has been answered.
bool cell::shed_if_overdue(const arrival_node& arrival, node* x) {
  mailbox_shedding& s = *extras_->shedding;
  const priority_level priority = priority_in_mailbox(*x);
  if (priority == never_shed || !is_overdue(*this, arrival, s.admission.max_wait())) return false;
  {
    const std::lock_guard lock{s.mutex};
    s.admission.on_max_wait(priority);
  }
  leaves_mailbox(*x);
  answer_failed(static_cast<request*>(x), errc::overloaded, s.admission.max_wait_cause());
  return true;
}

void cell::shed_overdue() {
  mailbox_shedding& s = *extras_->shedding;
  const tick max_wait = s.admission.max_wait();
  std::vector<request*> shed;
  {
    const std::lock_guard lock{s.mutex};
    if (s.next_sweep == 0 || s.next_sweep > now()) return;
    s.next_sweep = 0;
    bool any_left = false;
    remove_requests([&](request* r, const arrival_node* arrival, std::uint32_t) {
      const priority_level priority = shedding_priority(*r);
      if (!arrival || priority == never_shed) return false;
      if (!is_overdue(*this, *arrival, max_wait)) {
        any_left = true;
        return false;
      }
      s.admission.on_max_wait(priority);
      shed.push_back(r);
      return true;
    });
    // Each sweep reads the whole mailbox, so it is not repeated for each request.
    if (any_left) schedule_sweep(*this, s, std::max<tick>(max_wait / 8, 1));
  }
  if (!shed.empty()) answer_shed(shed, s.admission.max_wait_cause());
}

}  // namespace coppice::detail
