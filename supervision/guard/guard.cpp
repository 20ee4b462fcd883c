// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/guard/dispatcher_private.hpp>

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/deferral_scope.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/log.hpp>

#include <algorithm>
#include <string>

namespace coppice::detail {

namespace {

/// How often a stopping guard checks whether the attempts in flight have ended.
constexpr std::chrono::milliseconds guard_stop_poll_interval{5};

/// Owned subtrees can be countless, and a series is never removed.
std::string guard_label(const cell& guard) {
  return nearest_owner(guard) ? failure_group_of(guard) + "/*/" + std::string{guard.id()}
                              : guard.path();
}

}  // namespace

guard::dispatcher::dispatcher(guard& of, cell_ptr to, const guard_options& spec,
                              reply_check is_failure)
    : guard_(of),
      to_(std::move(to)),
      attempt_timeout_(spec.attempt_timeout.count()),
      is_failure_(std::move(is_failure)),
      rules_(spec),
      admission_(here(), spec.max_wait.count(), request_source::actors),
      health_(here().home().health,
              {.path = of.path(), .what = "has an open breaker", .depends_on = to_->path()}),
      // A clock without `rouse` is virtual, and such runs must be reproducible.
      random_(here().home().clock.rouse ? std::random_device{}()
                                        : static_cast<std::minstd_rand::result_type>(
                                              here().home().seed ^ here().number())),
      open_(here().home().metrics.own(metric_kind::gauge, "coppice_guard_open",
                                      "1 while a guard's breaker is open.",
                                      {{"guard", guard_label(here())}})),
      waiting_(here().home().metrics.own(metric_kind::gauge, "coppice_guard_waiting",
                                         "Requests waiting in a guard's queue.",
                                         {{"guard", guard_label(here())}})),
      repeats_(here().home().metrics.own(metric_kind::counter, "coppice_guard_repeats_total",
                                         "Retries made by a guard.",
                                         {{"guard", guard_label(here())}})) {}

void guard::dispatcher::take(request* x, const guarded_type& type) {
  x->stage = request_stage::waiting;  // the target has not received it yet
  if (x->trace) begin_span(x->trace, here());
  if (!add_asker_to_chain(x, here())) return;
  if (x->chain && waits_for(*to_, *x))
    return answer_failed(
        x, errc::cycle,
        make_cause("a cycle of asks: " + to_->path() + " waits for this answer", guard_.path()));
  const tick now = here().now();
  rules_.note_ask(now);
  enter(*new guarded_ask{*this, x, type, ++order_, now});
}

void guard::dispatcher::on_resume(guarded_ask& x) {
  using enum guarded_ask::stage;
  if (x.at == asked) return x.timer.extend(x) ? void() : answered(x);
  if (x.at == pausing) return enter(x);
  on_queue_timer(x);
}

// ---- attempts -----------------------------------------------------------------------------------

void guard::dispatcher::ask(guarded_ask& x) {
  x.at = guarded_ask::stage::asked;
  x.complete = false;
  x.asked = here().now();
  const trace_scope scope{x.what->trace};
  const deferral_scope forwarded;
  request* const event = x.type.copy(*x.what);
  if (!event) {
    record_outcome(x, false, name(errc::failed));
    return give_up(x, errc::failed, "the event's copy constructor has thrown");
  }
  event->copy_key_of(*x.what);
  if (++x.tries > 1) repeats_.add(1);
  request* const copy = prepare(x, event);
  if (!copy) return;  // its reply is already on the way
  copy->held = x.what->held;
  copy->for_delivery = x.what->for_delivery;
  copy->chain = copy->held ? x.what->chain : nullptr;
  if (copy->chain) copy->chain->references.fetch_add(1, std::memory_order_relaxed);
  to_->ask(copy);
}

/// An attempt ends just before the caller's deadline, so that the caller learns its outcome.
request* guard::dispatcher::prepare(guarded_ask& x, request* event) {
  const auto limited = [this](tick left) {
    return attempt_timeout_ ? std::min<tick>(attempt_timeout_, left) : left;
  };
  const call_mark* const mark = x.what->mark();
  if (!mark || !mark->delivery) {
    request* const copy =
        here().prepare_ask(to_.get(), event, x, limited(x.what->until - x.asked - 2));
    if (copy && mark) put_mark(*copy, mark->passed_on());
    return copy;
  }
  call_mark own = mark->passed_on();
  own.delivery = std::make_shared<attempt>(
      here().home(), mark->delivery->queue, limited(std::max<tick>(mark->delivery->timeout - 2, 1)),
      mark->delivery->progress,
      [outer = mark->delivery](attempt::phase next) { return outer->enter(next); });
  return x.timer.prepare(here(), to_.get(), event, x, own, x.what->until - 1);
}

/// Holds a delivery whose handler has exceeded the queue's timeout, for as long as the queue takes
/// a late success. The queue notices the timeout by itself.
class guard::dispatcher::late_delivery final : public late_reply {
 public:
  explicit late_delivery(guarded_ask& x)
      : late_reply(x, x.timer, next_check(x)),
        home_(x.home),
        type_(x.type),
        what_(std::exchange(x.what, nullptr)) {
    resume = [](waiting& w) { static_cast<late_delivery&>(w).on_resume(); };
    discard = [](waiting& w) noexcept { delete static_cast<late_delivery*>(&w); };
  }
  ~late_delivery() {
    if (!what_) return;
    what_->stage = request_stage::begun;
    answer_failed(what_, errc::timeout, make_cause("no reply within the attempt timeout"));
  }

 private:
  static tick next_check(const guarded_ask& x) noexcept {
    return x.home.here().deadline_in(attempt_of(*x.what)->timeout);
  }
  void on_resume() {
    if (const attempt& outer = *attempt_of(*what_); !answer && outer.is_awaited_late()) {
      complete = false;
      return here->expect(*this, here->deadline_in(outer.timeout));
    }
    if (answer && !answer->failed() && !home_.counts_as_failure(*answer)) {
      type_.succeed(*what_, *answer);
      detail::answer(std::exchange(what_, nullptr));
    }
    delete this;
  }

  const dispatcher& home_;
  const guarded_type& type_;
  request* what_;
};

void guard::dispatcher::answered(guarded_ask& x) {
  x.timer.end();
  request* const answer = x.answer;  // null: the attempt timed out
  if (answer && !answer->failed()) return replied(x);
  const errc code = answer                      ? answer->status
                    : x.timer.expired_waiting() ? errc::expired
                                                : errc::timeout;
  const bool begun = answer ? answer->stage != request_stage::waiting : code == errc::timeout;
  const outcome_verdict verdict = judge_outcome(code, begun, x.type.idempotent(*x.what));
  const bool was_cut_short = (code == errc::timeout || code == errc::expired) && !verdict.healthy &&
                             rules_.was_cut_short(x.asked - x.entered, here().now() - x.asked);
  if (was_cut_short) admission_.on_miss();
  if (was_cut_short || verdict.inconclusive) {
    rules_.ended_inconclusively(here().now(), x.probe);
    publish_health();
  } else {
    record_outcome(x, verdict.healthy, name(code));
  }
  // The guard's own, shorter timeout is a failure that the queue could not notice.
  if (const attempt* const outer = attempt_of(*x.what);
      outer && !answer && code == errc::timeout &&
      (attempt_timeout_ == 0 || attempt_timeout_ >= outer->timeout)) {
    new late_delivery{x};  // the cell owns it
    delete &x;
    return serve();
  }
  x.declined = answer && answer->stage == request_stage::declined;
  const bool may_have_run = begun && !x.declined && code != errc::later;
  if (may_have_run || !x.uncertain) {
    x.last = code;
    x.why = answer ? x.type.why(*answer) : make_cause("no reply within the attempt timeout");
    if (x.failed_reply) destroy(std::exchange(x.failed_reply, nullptr));
  }
  if (may_have_run && (!x.uncertain || x.delegated_stage != request_stage::begun))
    x.delegated_stage = answer ? answer->delegated_stage : request_stage::begun;
  x.uncertain = x.uncertain || may_have_run;
  drop_answer(x);
  // Each guard in a chain that is too long would multiply the attempts of the guards before it.
  // Other limits are retried, because a state that is too large can shrink.
  if (code == errc::limit && find_cause(cause_kind::long_chain, x.why))
    return retry_or_give_up(x, false, code);
  // Each crash costs the supervisor a restart, so a request that crashes twice is not retried.
  retry_or_give_up(
      x, verdict.again && !(code == errc::crashed && std::exchange(x.has_crashed, true)), code);
}

void guard::dispatcher::replied(guarded_ask& x) {
  rules_.note_latency(here().now() - x.asked);
  if (counts_as_failure(*x.answer)) {
    record_outcome(x, false, "a reply that counts as a failure");
    if (x.failed_reply) destroy(x.failed_reply);
    x.failed_reply = std::exchange(x.answer, nullptr);
    x.uncertain = true;
    x.delegated_stage = request_stage::begun;
    return retry_or_give_up(x, x.type.idempotent(*x.what), errc::failed);
  }
  record_outcome(x, true, {});
  x.type.succeed(*x.what, *x.answer);
  answer(std::exchange(x.what, nullptr));
  delete &x;
  serve();
}

/// A check that throws has not recognised the reply as a success.
bool guard::dispatcher::counts_as_failure(const request& answer) const noexcept {
  try {
    return is_failure_ && is_failure_(answer);
  } catch (...) {
    return true;
  }
}

void guard::dispatcher::retry_or_give_up(guarded_ask& x, bool may_retry, errc code) {
  const tick now = here().now();
  const tick pause = may_retry && !closed_ ? rules_.pause_before_next(x.tries, now, x.what->until,
                                                                      now - x.asked, random_())
                                           : 0;
  if (attempt* const a = attempt_of(*x.what); a && pause > 0) a->enter(attempt::phase::waiting);
  if (pause > 0) x.wait_until(now + pause, guarded_ask::stage::pausing);
  else give_up(x, code, {});
  serve();
}

void guard::dispatcher::record_outcome(const guarded_ask& x, bool healthy,
                                       std::string_view outcome) {
  const bool was_open = rules_.is_breaker_open();
  rules_.ended(here().now(), healthy, x.probe, random_());
  if (was_open || rules_.is_breaker_open()) publish_health();
  if (rules_.is_breaker_open() == was_open) return;
  open_.set(was_open ? 0 : 1);
  if (was_open) return log(guard_, "the breaker has closed: asks are passed on again");
  log(guard_, log_level::warning,
      "the breaker has opened: asks are refused until a probe is answered",
      {{"failures", rules_.consecutive_failures()}, {"last", outcome}, {"target", to_->path()}});
}

void guard::dispatcher::publish_health() noexcept {
  if (rules_.is_breaker_open()) health_.raise(0, rules_.next_probe());
  else health_.clear();
}

/// Answers a request with the outcome of its attempts, or with `code` and `why` if it had none.
void guard::dispatcher::give_up(guarded_ask& x, errc code, std::string why, cause_kind kind) {
  request* const what = std::exchange(x.what, nullptr);
  if (x.failed_reply) {
    x.type.succeed(*what, *x.failed_reply);
    delete &x;
    return answer(what);
  }
  cause_ptr because;
  if (x.last == errc{}) {
    because = cause_of_kind(kind, std::move(why), guard_.path());
  } else {
    code = x.last;
    because = std::move(x.why);
    what->stage = x.uncertain  ? request_stage::begun
                  : x.declined ? request_stage::declined
                               : request_stage::waiting;
    what->delegated_stage = x.delegated_stage;
    if (x.tries > 1 && code != errc::failed)  // `failed` keeps the handler's own message
      because = make_cause("it was tried " + std::to_string(x.tries) + " times in " +
                               std::to_string(here().now() - x.came) + " ms" +
                               (why.empty() ? "" : "; no further retry: " + why),
                           guard_.path(), 0, std::move(because));
  }
  delete &x;
  answer_failed(what, code, std::move(because));
}

// ---- the actor ----------------------------------------------------------------------------------

guard::guard(const ref<>& to, const guard_options& spec, const reply_check& is_failure)
    : dispatcher_(new dispatcher{*this, cell_ptr{detail_ref::get(to)}, spec, is_failure}) {}

guard::~guard() = default;

task<> guard::stopping(const exit_reason& why) {
  dispatcher_->close();
  // After a crash, the outcomes of the attempts are not awaited.
  while (why.clean() && dispatcher_->tries() && !cell_->home().attempts.has_expired()) {
    auto short_pause = pause(guard_stop_poll_interval);
    co_await short_pause;
  }
}

dispatch_result guard::pass_on(node* x) noexcept {
  dispatcher_->pass_on(x);
  return dispatch_result::kept;
}

dispatch_result guard::take(const guarded_type& type) {
  dispatcher_->take(cell_->detach_in_hand(), type);
  return dispatch_result::kept;
}

}  // namespace coppice::detail
