// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/attempt.hpp>

#include <coppice/actors/ask.hpp>
#include <coppice/actors/detail/core.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// Time for another node to report a handler that started at the last moment.
constexpr tick start_report_ms = 500;

}  // namespace

attempt::attempt(core& home, attempt_gate::slot of_queue, tick timeout_ms, delivery_progress known,
                 listener upstream) noexcept
    : queue(of_queue),
      timeout(timeout_ms),
      progress(std::move(known)),
      home_(home),
      upstream_(std::move(upstream)) {}

void attempt::count(tick before, tick after) noexcept {
  const int change = int{after >= is_remote} - int{before >= is_remote};
  if (change != 0) home_.attempts.count(queue, change);
}

bool attempt::enter(phase next) noexcept {
  const tick after = next == phase::running  ? home_.clock.now()
                     : next == phase::remote ? is_remote
                                             : is_waiting;
  if (abandoned_) end();
  tick before = state_.load();
  do {
    if (before == is_ended) return false;
  } while (!state_.compare_exchange_weak(before, after));
  count(before, after);
  if (next == phase::running) started_ = true;
  return !upstream_ || upstream_(next);
}

bool attempt::withdraw() noexcept {
  tick expected = is_waiting;
  return state_.compare_exchange_strong(expected, is_ended);
}

void attempt::end() noexcept { count(state_.exchange(is_ended), is_ended); }

void attempt::abandon() noexcept {
  abandoned_ = true;
  if (deadline() == 0) end();
}

tick attempt::deadline() const noexcept {
  const tick started = state_.load();
  return started >= 0 ? started + timeout + 1 : 0;
}

request* attempt_timer::prepare(cell& sender, cell* to, request* x, waiting& w,
                                const call_mark& mark, tick start_by) {
  attempt_ = mark.delivery;
  start_by_ = start_by;
  expired_waiting_ = false;
  const tick first_check = std::min(attempt_->timeout, start_by - sender.now());
  request* const ready = sender.prepare_ask(to, x, w, first_check);
  if (!ready) return nullptr;
  ready->until = start_by;
  ready->held = false;  // the sender is not blocked, so the consumer may ask it
  put_mark(*ready, mark);
  return ready;
}

// A handler that starts after this call times out after the next one, so no deadline is missed.
bool attempt_timer::extend(waiting& w) {
  if (w.answer || !attempt_) return false;
  const tick now = w.here->now(), give_up_at = start_by_ + start_report_ms;
  if (now >= give_up_at) attempt_->withdraw();
  const tick deadline = attempt_->deadline();
  const tick next = deadline ? deadline : std::min(now + attempt_->timeout, give_up_at);
  if (next <= now) {
    expired_waiting_ = deadline == 0;
    attempt_->end();
    return false;
  }
  w.complete = false;
  w.here->expect(w, next);
  return true;
}

void attempt_timer::end() noexcept {
  if (attempt_) attempt_->end();
}

std::uint64_t first_number_of(const call_mark& delivery) noexcept {
  const std::uint64_t origin = delivery.delivery ? delivery.delivery->progress.origin : 0;
  return origin != 0 ? origin : delivery.event;
}

std::string key_of_delivery(const call_mark& delivery) {
  return 'q' + std::to_string(first_number_of(delivery)) + '@' + std::string{delivery.lane};
}

late_reply::late_reply(const waiting& timed_out, const attempt_timer& of, tick until_then)
    : attempt_(of.attempt_) {
  attempt_->is_awaited_late_ = true;
  seq = timed_out.seq;
  timed_out.here->expect(*this, until_then);
}

late_reply::~late_reply() {
  attempt_->is_awaited_late_ = false;
  drop_answer(*this);
}

}  // namespace coppice::detail
