// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/guard/detail/guard.hpp>

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/supervision/guard/guard_rules_private.hpp>

#include <algorithm>
#include <map>
#include <random>
#include <string>

namespace coppice::detail {

namespace {

/// The limit of one guard's requests that wait for an attempt.
constexpr std::size_t max_guard_queue = 10'000;
/// How often a stopping guard checks whether the attempts in flight have ended.
constexpr std::chrono::milliseconds guard_stop_poll_interval{5};

}  // namespace

/// Sends requests to the target on behalf of the guard's callers, and relays the replies.
class guard::dispatcher {
 public:
  dispatcher(guard& of, cell_ptr to, const guard_spec& spec);
  ~dispatcher() { open_.value = waiting_.value = 0; }

  void take(request* x, const guarded_type& type);
  void pass_on(node* x) noexcept { to_->send(x); }
  /// Starts no further attempts, and fails the queued requests.
  void close();
  bool tries() const noexcept { return rules_.in_flight() > 0; }

 private:
  struct guarded_ask;

  cell& here() const noexcept { return *guard_.cell_; }
  void on_resume(guarded_ask& x);
  void enter(guarded_ask& x);
  bool admit(guarded_ask& x);
  void serve();
  void update_queue_gauge() noexcept { waiting_.value = static_cast<double>(wait_queue_.size()); }
  void ask(guarded_ask& x);
  request* prepare(guarded_ask& x, request* event);
  void answered(guarded_ask& x);
  void record_outcome(const guarded_ask& x, bool healthy, errc code);
  void give_up(guarded_ask& x, errc code, std::string why);

  guard& guard_;
  const cell_ptr to_;
  const std::int64_t attempt_timeout_;
  guard_rules rules_;
  std::map<std::uint64_t, guarded_ask*> wait_queue_;  ///< by arrival order
  std::uint64_t order_ = 0;
  bool closed_ = false;
  std::minstd_rand random_;
  metric_series &open_, &waiting_, &repeats_;
};

/// One request, from its acceptance until its reply. It is always waiting: in the queue, for a
/// reply, or for the end of a backoff.
struct guard::dispatcher::guarded_ask : waiting {
  enum class stage : std::uint8_t { queued, asked, pausing };

  guarded_ask(dispatcher& d, request* x, const guarded_type& t, std::uint64_t number,
              tick now) noexcept
      : home(d), type(t), what(x), order(number), came(now) {
    resume = [](waiting& w) {
      auto& self = static_cast<guarded_ask&>(w);
      self.home.on_resume(self);
    };
    discard = [](waiting& w) noexcept { delete static_cast<guarded_ask*>(&w); };
  }
  ~guarded_ask() {
    drop_answer(*this);
    if (!what) return;
    const bool may_have_run = at == stage::asked || uncertain;
    what->stage = may_have_run ? request_stage::begun : request_stage::waiting;
    // A queue delivers its message again, without counting an attempt.
    const errc interrupted = attempt_of(*what) ? errc::later : errc::unanswered;
    answer_failed(what, may_have_run ? interrupted : errc::stopped,
                  make_cause("the guard has ended, or is being restarted"));
  }
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }

  /// Waits for a timer only, not for a reply.
  void wait_until(tick then, stage now) {
    at = now;
    seq = 0;
    complete = false;
    home.here().expect(*this, then);
  }

  dispatcher& home;
  const guarded_type& type;
  request* what;  ///< the caller's original request
  const std::uint64_t order;
  const tick came;
  std::uint32_t tries = 0;
  errc last{};  ///< the last error; an attempt that may have been executed takes precedence
  cause_ptr why{};
  tick asked = 0;  ///< when the last attempt began
  bool uncertain = false;
  bool declined = false;  ///< the last attempt was declined
  bool has_crashed = false;  ///< this request has crashed the target
  bool probe = false;
  attempt_timer timer;  ///< of a queue's delivery
  stage at = stage::queued;
};

guard::dispatcher::dispatcher(guard& of, cell_ptr to, const guard_spec& spec)
    : guard_(of),
      to_(std::move(to)),
      attempt_timeout_(spec.each.count()),
      rules_(spec),
      // A clock without `rouse` is virtual, and such runs must be reproducible.
      random_(here().home().clock.rouse ? std::random_device{}()
                                        : static_cast<std::minstd_rand::result_type>(
                                              here().home().seed ^ here().number())),
      open_(here().home().metrics.own(metric_kind::gauge, "coppice_guard_open",
                                      "1 while a guard's breaker is open.",
                                      {{"guard", of.path()}})),
      waiting_(here().home().metrics.own(metric_kind::gauge, "coppice_guard_waiting",
                                         "Requests waiting in a guard's queue.",
                                         {{"guard", of.path()}})),
      repeats_(here().home().metrics.own(metric_kind::counter, "coppice_guard_repeats_total",
                                         "Retries made by a guard.", {{"guard", of.path()}})) {}

void guard::dispatcher::take(request* x, const guarded_type& type) {
  x->stage = request_stage::waiting;  // the target has not received it yet
  if (x->held && x->asker()) {  // the callers in the chain will wait for the target too
    chain_link* const chain = chain_behind(*x);
    if (!chain)
      return answer_failed(x, errc::cycle,
                           make_cause("a chain of more than 64 asks", guard_.path()));
    chain_link::release(std::exchange(x->chain, chain));
  }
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
  if (x.what->until - 1 > here().now()) {  // woken by the rate limit, not by the deadline
    x.wait_until(x.what->until - 1, queued);
    return serve();
  }
  wait_queue_.erase(x.order);
  update_queue_gauge();
  give_up(
      x, errc::expired,
      "the deadline expired while the request waited for the guard's concurrency or rate limit");
  serve();  // the next request takes over the admission timer
}

void guard::dispatcher::close() {
  closed_ = true;
  while (!wait_queue_.empty()) {
    const auto first = wait_queue_.begin();
    first->second->forget();
    give_up(*std::exchange(first->second, nullptr), errc::stopped, "the guard is stopping");
    wait_queue_.erase(first);
  }
  update_queue_gauge();
}

// ---- the wait queue -----------------------------------------------------------------------------

void guard::dispatcher::enter(guarded_ask& x) {
  if (closed_) return give_up(x, errc::stopped, "the guard is stopping");
  if (wait_queue_.empty() && admit(x)) return;
  if (wait_queue_.size() == max_guard_queue)
    return give_up(x, errc::overloaded,
                   std::to_string(max_guard_queue) + " requests are already waiting at the guard");
  x.wait_until(x.what->until - 1, guarded_ask::stage::queued);
  wait_queue_.emplace(x.order, &x);
  update_queue_gauge();
  serve();
}

/// Admits waiting requests in arrival order, as far as the rules allow.
void guard::dispatcher::serve() {
  while (!wait_queue_.empty()) {
    const auto first = wait_queue_.begin();
    guarded_ask& x = *first->second;
    x.forget();
    if (!admit(x)) {
      const tick next = rules_.next_entry(), until = x.what->until - 1;
      x.wait_until(next ? std::min(next, until) : until, guarded_ask::stage::queued);
      return;
    }
    wait_queue_.erase(first);
    update_queue_gauge();
  }
}

/// Returns false if the request has to wait. Otherwise it has been sent or answered.
bool guard::dispatcher::admit(guarded_ask& x) {
  const tick now = here().now();
  switch (rules_.enter(now)) {
    case guard_rules::entry::wait: return false;
    case guard_rules::entry::breaker_open:
      give_up(x, errc::parked,
              "the breaker is open: " + std::to_string(rules_.consecutive_failures()) +
                  " consecutive attempts have failed; the next probe is allowed in " +
                  std::to_string(rules_.next_probe() - now) + " ms");
      return true;
    case guard_rules::entry::probe: x.probe = true; break;
    case guard_rules::entry::allowed: x.probe = false; break;
  }
  ask(x);
  return true;
}

// ---- attempts -----------------------------------------------------------------------------------

void guard::dispatcher::ask(guarded_ask& x) {
  x.at = guarded_ask::stage::asked;
  x.complete = false;
  x.asked = here().now();
  request* const event = x.type.copy(*x.what);
  if (!event) {
    record_outcome(x, false, errc::failed);
    return give_up(x, errc::failed, "the event's copy constructor has thrown");
  }
  if (++x.tries > 1) repeats_.add(1);
  request* const copy = prepare(x, event);
  if (!copy) return;  // its reply is already on the way
  copy->held = x.what->held;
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

void guard::dispatcher::answered(guarded_ask& x) {
  x.timer.end();
  request* const answer = x.answer;  // null: the attempt timed out
  if (answer && !answer->failed()) {
    record_outcome(x, true, errc{});
    x.type.succeed(*x.what, *answer);
    detail::answer(std::exchange(x.what, nullptr));
    delete &x;
    return serve();
  }
  const errc code = answer                      ? answer->status
                    : x.timer.expired_waiting() ? errc::expired
                                                : errc::timeout;
  const bool begun = answer ? answer->stage != request_stage::waiting : code == errc::timeout;
  const outcome_verdict verdict = judge_outcome(code, begun, x.type.idempotent(*x.what));
  record_outcome(x, verdict.healthy, code);
  x.declined = answer && answer->stage == request_stage::declined;
  const bool may_have_run = begun && !x.declined && code != errc::later;
  if (may_have_run || !x.uncertain) {
    x.last = code;
    x.why = answer ? x.type.why(*answer) : make_cause("no reply within the attempt timeout");
  }
  x.uncertain = x.uncertain || may_have_run;
  drop_answer(x);
  // Each crash costs the supervisor a restart, so a request that crashes twice is not retried.
  const bool again =
      verdict.again && !closed_ && !(code == errc::crashed && std::exchange(x.has_crashed, true));
  const tick now = here().now();
  const tick pause =
      again ? rules_.pause_before_next(x.tries, now, x.what->until, now - x.asked, random_()) : 0;
  if (attempt* const a = attempt_of(*x.what); a && pause > 0) a->enter(attempt::phase::waiting);
  if (pause > 0) x.wait_until(now + pause, guarded_ask::stage::pausing);
  else give_up(x, code, {});
  serve();
}

void guard::dispatcher::record_outcome(const guarded_ask& x, bool healthy, errc code) {
  const bool was_open = rules_.is_breaker_open();
  rules_.ended(here().now(), healthy, x.probe, random_());
  if (rules_.is_breaker_open() == was_open) return;
  open_.value = was_open ? 0 : 1;
  if (was_open) return log(guard_, "the breaker has closed: asks are passed on again");
  log(guard_, log_level::warning,
      "the breaker has opened: asks are refused until a probe is answered",
      {{"failures", rules_.consecutive_failures()}, {"last", name(code)}, {"target", to_->path()}});
}

/// Fails a request with the outcome of its attempts, or with `code` and `why` if it had none.
void guard::dispatcher::give_up(guarded_ask& x, errc code, std::string why) {
  request* const what = std::exchange(x.what, nullptr);
  cause_ptr because;
  if (x.last == errc{}) {
    because = make_cause(std::move(why), guard_.path());
  } else {
    code = x.last;
    because = std::move(x.why);
    what->stage = x.uncertain  ? request_stage::begun
                  : x.declined ? request_stage::declined
                               : request_stage::waiting;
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

guard::guard(const ref<>& to, const guard_spec& spec)
    : dispatcher_(new dispatcher{*this, cell_ptr{detail_ref::get(to)}, spec}) {}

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
