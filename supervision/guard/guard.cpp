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

/// Asks of one guard that wait to be tried.
constexpr std::size_t longest_guard_line = 10'000;
/// How often a guard that is told to stop looks whether the tries under way have ended.
constexpr std::chrono::milliseconds look_again{5};

}  // namespace

/// Asks on behalf of those who ask the guard. Answers come back to it, and it answers them.
class guard::desk {
 public:
  desk(guard& of, cell_ptr to, const guard_spec& spec);
  ~desk() { open_.value = waiting_.value = 0; }

  void take(request* x, const guarded_type& type);
  void pass_on(node* x) noexcept { to_->send(x); }
  /// Nobody is tried any more.
  void close();
  bool tries() const noexcept { return rules_.under_way() > 0; }

 private:
  struct guarded_ask;

  cell& here() const noexcept { return *guard_.cell_; }
  void go_on(guarded_ask& x);
  void enter(guarded_ask& x);
  bool admit(guarded_ask& x);
  void serve();
  void line_changed() noexcept { waiting_.value = static_cast<double>(line_.size()); }
  void ask(guarded_ask& x);
  request* prepare(guarded_ask& x, request* event);
  void answered(guarded_ask& x);
  void note_end(const guarded_ask& x, bool well, errc code);
  void give_up(guarded_ask& x, errc code, std::string why);

  guard& guard_;
  const cell_ptr to_;
  const std::int64_t each_;
  guard_rules rules_;
  std::map<std::uint64_t, guarded_ask*> line_;  ///< by their order
  std::uint64_t order_ = 0;
  bool closed_ = false;
  std::minstd_rand chance_;
  metric_series &open_, &waiting_, &repeats_;
};

/// One ask, from when it is taken until it is answered. It always waits: in line, for an answer, or
/// for the end of a pause.
struct guard::desk::guarded_ask : waiting {
  enum class stage : std::uint8_t { in_line, asked, pausing };

  guarded_ask(desk& d, request* x, const guarded_type& t, std::uint64_t number, tick now) noexcept
      : home(d), type(t), what(x), order(number), came(now) {
    resume = [](waiting& w) {
      auto& self = static_cast<guarded_ask&>(w);
      self.home.go_on(self);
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

  /// Nobody answers: that is for what is waited for now.
  void wait_until(tick then, stage now) {
    at = now;
    seq = 0;
    complete = false;
    home.here().expect(*this, then);
  }

  desk& home;
  const guarded_type& type;
  request* what;  ///< as it came
  const std::uint64_t order;
  const tick came;
  std::uint32_t tries = 0;
  errc last{};  ///< what became of it; if it may have been handled once, then of that try
  cause_ptr why{};
  tick asked = 0;  ///< when the last try began
  bool uncertain = false;
  bool declined = false;  ///< the last try was
  bool has_crashed = false;  ///< the actor that was asked, by this
  bool probe = false;
  attempt_timer timer;  ///< of a queue's delivery
  stage at = stage::in_line;
};

guard::desk::desk(guard& of, cell_ptr to, const guard_spec& spec)
    : guard_(of),
      to_(std::move(to)),
      each_(spec.each.count()),
      rules_(spec),
      // Where nobody has to rouse the clock time is virtual, and a run is to be repeated.
      chance_(here().home().clock.rouse ? std::random_device{}()
                                        : static_cast<std::minstd_rand::result_type>(
                                              here().home().seed ^ here().number())),
      open_(here().home().metrics.own(metric_kind::gauge, "coppice_guard_open",
                                      "1 while a guard's breaker is open.",
                                      {{"guard", of.path()}})),
      waiting_(here().home().metrics.own(metric_kind::gauge, "coppice_guard_waiting",
                                         "Asks that wait in line at a guard.",
                                         {{"guard", of.path()}})),
      repeats_(here().home().metrics.own(metric_kind::counter, "coppice_guard_repeats_total",
                                         "Asks that a guard has repeated.",
                                         {{"guard", of.path()}})) {}

void guard::desk::take(request* x, const guarded_type& type) {
  x->stage = request_stage::waiting;  // the actor behind the guard has not been given it
  if (x->held && x->asker()) {  // for whom the one that is asked is going to wait, too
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

void guard::desk::go_on(guarded_ask& x) {
  using enum guarded_ask::stage;
  if (x.at == asked) return x.timer.extend(x) ? void() : answered(x);
  if (x.at == pausing) return enter(x);
  if (x.what->until - 1 > here().now()) {  // time lets the first one in
    x.wait_until(x.what->until - 1, in_line);
    return serve();
  }
  line_.erase(x.order);
  line_changed();
  give_up(x, errc::expired, "no try was free within the deadline");
  serve();  // the next one has the time when it may go
}

void guard::desk::close() {
  closed_ = true;
  while (!line_.empty()) {
    const auto first = line_.begin();
    first->second->forget();
    give_up(*std::exchange(first->second, nullptr), errc::stopped, "the guard is told to stop");
    line_.erase(first);
  }
  line_changed();
}

// ---- the line -----------------------------------------------------------------------------------

void guard::desk::enter(guarded_ask& x) {
  if (closed_) return give_up(x, errc::stopped, "the guard is told to stop");
  if (line_.empty() && admit(x)) return;
  if (line_.size() == longest_guard_line)
    return give_up(x, errc::overloaded,
                   std::to_string(longest_guard_line) + " asks wait to be tried");
  x.wait_until(x.what->until - 1, guarded_ask::stage::in_line);
  line_.emplace(x.order, &x);
  line_changed();
  serve();
}

/// Lets in whom the rules let in, in the order in which they came.
void guard::desk::serve() {
  while (!line_.empty()) {
    const auto first = line_.begin();
    guarded_ask& x = *first->second;
    x.forget();
    if (!admit(x)) {
      const tick next = rules_.next_entry(), until = x.what->until - 1;
      x.wait_until(next ? std::min(next, until) : until, guarded_ask::stage::in_line);
      return;
    }
    line_.erase(first);
    line_changed();
  }
}

/// False: it has to wait. Otherwise it is asked, or has been answered.
bool guard::desk::admit(guarded_ask& x) {
  const tick now = here().now();
  switch (rules_.enter(now)) {
    case guard_rules::entry::wait: return false;
    case guard_rules::entry::shut:
      give_up(x, errc::parked,
              "the breaker is open: " + std::to_string(rules_.failures_in_a_row()) +
                  " tries in a row have failed; the next one may go in " +
                  std::to_string(rules_.next_probe() - now) + " ms");
      return true;
    case guard_rules::entry::probe: x.probe = true; break;
    case guard_rules::entry::open: x.probe = false; break;
  }
  ask(x);
  return true;
}

// ---- tries --------------------------------------------------------------------------------------

void guard::desk::ask(guarded_ask& x) {
  x.at = guarded_ask::stage::asked;
  x.complete = false;
  x.asked = here().now();
  request* const event = x.type.copy(*x.what);
  if (!event) {
    note_end(x, false, errc::failed);
    return give_up(x, errc::failed, "the event's copy constructor has thrown");
  }
  if (++x.tries > 1) repeats_.add(1);
  request* const copy = prepare(x, event);
  if (!copy) return;  // its answer is on the way
  copy->held = x.what->held;
  copy->chain = copy->held ? x.what->chain : nullptr;
  if (copy->chain) copy->chain->references.fetch_add(1, std::memory_order_relaxed);
  to_->ask(copy);
}

/// A try ends a moment before its caller's deadline, so that the caller learns its outcome.
request* guard::desk::prepare(guarded_ask& x, request* event) {
  const auto limited = [this](tick left) { return each_ ? std::min<tick>(each_, left) : left; };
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

void guard::desk::answered(guarded_ask& x) {
  x.timer.end();
  request* const answer = x.answer;  // none: it is late
  if (answer && !answer->failed()) {
    note_end(x, true, errc{});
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
  note_end(x, verdict.well, code);
  x.declined = answer && answer->stage == request_stage::declined;
  const bool may_have_run = begun && !x.declined && code != errc::later;
  if (may_have_run || !x.uncertain) {
    x.last = code;
    x.why = answer ? x.type.why(*answer) : make_cause("no answer within the deadline of the try");
  }
  x.uncertain = x.uncertain || may_have_run;
  drop_answer(x);
  // Each crash costs its supervisor a restart, and an event that crashes twice is to blame itself.
  const bool again =
      verdict.again && !closed_ && !(code == errc::crashed && std::exchange(x.has_crashed, true));
  const tick now = here().now();
  const tick pause =
      again ? rules_.pause_before_next(x.tries, now, x.what->until, now - x.asked, chance_()) : 0;
  if (attempt* const a = attempt_of(*x.what); a && pause > 0) a->enter(attempt::phase::waiting);
  if (pause > 0) x.wait_until(now + pause, guarded_ask::stage::pausing);
  else give_up(x, code, {});
  serve();
}

void guard::desk::note_end(const guarded_ask& x, bool well, errc code) {
  const bool was_shut = rules_.is_shut();
  rules_.ended(here().now(), well, x.probe, chance_());
  if (rules_.is_shut() == was_shut) return;
  open_.value = was_shut ? 0 : 1;
  if (was_shut) return log(guard_, "the breaker has closed: asks are passed on again");
  log(guard_, log_level::warning,
      "the breaker has opened: asks are refused until a probe is answered",
      {{"failures", rules_.failures_in_a_row()}, {"last", name(code)}, {"target", to_->path()}});
}

/// What has been tried is answered with what became of that; `code` and `why` are for the others.
void guard::desk::give_up(guarded_ask& x, errc code, std::string why) {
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
    if (x.tries > 1 && code != errc::failed)  // that is a handler's own sentence
      because = make_cause("it was tried " + std::to_string(x.tries) + " times in " +
                               std::to_string(here().now() - x.came) + " ms" +
                               (why.empty() ? "" : ", and not again: " + why),
                           guard_.path(), 0, std::move(because));
  }
  delete &x;
  answer_failed(what, code, std::move(because));
}

// ---- the actor ----------------------------------------------------------------------------------

guard::guard(const ref<>& to, const guard_spec& spec)
    : desk_(new desk{*this, cell_ptr{detail_ref::get(to)}, spec}) {}

guard::~guard() = default;

task<> guard::stopping(const exit_reason& why) {
  desk_->close();
  // After a crash nobody hears how they end.
  while (why.clean() && desk_->tries() && !cell_->home().attempts.has_expired()) {
    auto short_pause = pause(look_again);
    co_await short_pause;
  }
}

dispatch_result guard::pass_on(node* x) noexcept {
  desk_->pass_on(x);
  return dispatch_result::kept;
}

dispatch_result guard::take(const guarded_type& type) {
  desk_->take(cell_->detach_in_hand(), type);
  return dispatch_result::kept;
}

}  // namespace coppice::detail
