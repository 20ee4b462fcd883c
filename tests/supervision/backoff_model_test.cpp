// SPDX-License-Identifier: BSD-3-Clause
// Random supervisors live through random failures, pauses, calls and stops. Without a backoff they
// do to the byte what they did before there was one; with it what is promised of pauses holds.
#include <coppice/supervision/decision.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;
using std::chrono::milliseconds;
using kind = action::kind;

namespace {

enum class with { nothing, backoffs };

class world {
 public:
  world(std::uint32_t seed, with what)
      : random_(seed),
        backoffs_(what == with::backoffs),
        calls_(one_in(2)),
        spec_(any_spec()),
        mind_(spec_, {[](const void*, child_index c) { return "/shop/c" + std::to_string(c); }}) {
    for (unsigned n = 1 + below(6); n > 0; --n) add();
  }

  /// A number made of all that was to be done.
  std::uint64_t run() {
    mind_.begin(now_, out_);
    carry_out();
    for (int i = 0; i < 300 && !over_; ++i) step();
    calm_ = true;
    for (int i = 0; i < 3'000 && !over_ && settle(); ++i) {
    }
    if (backoffs_ && !over_) nobody_is_lost();
    if (!over_ && !mind_.over()) {
      if (one_in(2)) mind_.stop(exit_reason::shutdown(), now_, out_);
      else mind_.kill(now_, out_);
      carry_out();
    }
    for (int i = 0; i < 3'000 && !over_ && settle(); ++i) {
    }
    REQUIRE(over_);
    REQUIRE(unanswered_.empty());
    return digest_;
  }

  std::size_t pauses = 0, parked = 0;

 private:
  enum class life { down, starting, running, stopping, killed };
  struct body {
    life state = life::down;
    std::uint32_t incarnation = 0;
    deadline_kind armed = deadline_kind::none;
    milliseconds until{0}, up_since{0};
    bool posted = false;  ///< a retry, or an end, in the supervisor's mailbox
    bool held = false;    ///< nobody shall start it
    bool is_parked = false;
    std::uint64_t handled = 0, handled_before = 0;
    std::uint32_t row = 0;  ///< failures since it was of use
    milliseconds not_before{0};
  };

  unsigned below(unsigned limit) { return static_cast<unsigned>(random_() % limit); }
  bool one_in(unsigned n) { return below(n) == 0; }
  bool alone() const {
    return spec_.strategy == one_for_one || spec_.strategy == strategy::simple_one_for_one;
  }

  supervisor_spec any_spec() {
    constexpr strategy all[] = {one_for_one, one_for_all, rest_for_one,
                                strategy::simple_one_for_one};
    supervisor_spec s;
    s.strategy = all[below(4)];
    s.intensity = {backoffs_ ? 1'000 : below(20), milliseconds{1 + below(2'000)}};
    s.drop_mailboxes = one_in(4);
    s.serial = one_in(3);
    if (one_in(4)) s.auto_shutdown = auto_shutdown::all_significant;
    return s;
  }
  void add() {
    child_options p;
    p.restart = static_cast<coppice::restart>(below(3));
    p.keep_mailbox = !one_in(4);
    p.shutdown = one_in(4) ? brutal_kill : coppice::shutdown{milliseconds{below(100)}};
    p.start_deadline = milliseconds{1 + below(100)};
    p.significant = p.restart != permanent && one_in(2);
    if (backoffs_ && p.restart != temporary && !one_in(4)) {
      p.backoff = {milliseconds{1 + below(50)}, milliseconds{50 + below(500)}, 1 + below(8)};
      p.park = alone() && one_in(2);
    }
    const child_index c = mind_.add(p);
    if (c >= bodies_.size()) bodies_.resize(c + 1);
    bodies_[c] = {};
    specs_[c] = p;
  }
  exit_reason any_reason() {
    switch (below(5)) {
      case 0: return exit_reason::normal();
      case 1: return exit_reason::killed();
      default: return exit_reason{exit_reason::kind::crashed, make_cause("no paper")};
    }
  }
  child_index any_child() {
    if (mind_.size() == 0) return no_child;
    child_index c = mind_.first();
    for (unsigned n = below(mind_.size()); n > 0; --n) c = mind_.next(c);
    return c;
  }

  void step() {
    now_ += milliseconds{below(20)};
    const child_index c = any_child();
    if (one_in(300)) mind_.stop(exit_reason::shutdown(), now_, out_);
    else if (calls_ && one_in(12) && !mind_.busy()) call(c);
    else if (c != no_child) act(c);
    carry_out();
  }
  void call(child_index c) {
    const unsigned what = below(4);
    if (what == 0 && mind_.size() < 8) {
      const child_index at = mind_.next_index();
      add();
      mind_.start_added(at, next_call(), out_);
    } else if (c == no_child) {
      return;
    } else if (what == 1) {
      mind_.terminate_child(c, next_call(), out_);
    } else if (what == 2) {
      mind_.restart_child(c, next_call(), out_);
    } else {
      mind_.delete_child(c, next_call(), out_);
    }
  }

  call_id next_call() {
    unanswered_.insert(++last_call_);
    return last_call_;
  }

  /// One thing that is due comes to its end; time goes on to what is next. False: nothing is.
  bool settle() {
    child_index next = no_child;
    for (child_index c = 0; c < bodies_.size(); ++c) {
      const body& b = bodies_[c];
      const bool moves = b.state != life::down && b.state != life::running;
      if (moves || (b.posted && !mind_.busy())) {
        act(c);
        carry_out();
        return true;
      }
      if (b.armed == deadline_kind::pause && (next == no_child || b.until < bodies_[next].until))
        next = c;
    }
    if (next == no_child) return false;
    fire(next);
    carry_out();
    return true;
  }

  void act(child_index c) {
    body& b = bodies_[c];
    if (b.posted && !mind_.busy() && (calm_ || one_in(2))) {
      b.posted = false;
      if (mind_.state(c) == child_state::ended) mind_.judge(c, b.incarnation, now_, out_);
      else mind_.retry(c, b.incarnation, now_, out_);
      return;
    }
    const bool late = b.armed != deadline_kind::none && b.until <= now_;
    switch (b.state) {
      case life::down:
        if (b.armed == deadline_kind::pause && late) fire(c);
        return;
      case life::starting:
        if (!calm_ && late) return fire(c);
        if (!calm_ && one_in(3)) {
          b.state = life::down;
          mind_.start_failed(c, b.incarnation, any_reason(), now_, out_);
        } else if (!calm_ && one_in(20)) {
          b.state = life::down;
          mind_.ignored(c, b.incarnation, now_, out_);
        } else {
          b.state = life::running;
          b.up_since = now_;
          mind_.started(c, b.incarnation, now_, out_);
        }
        return;
      case life::running:
        if (calm_) return;
        if (one_in(4)) ++b.handled;
        if (one_in(4)) down(c, any_reason());
        return;
      case life::stopping:
      case life::killed:
        if (!calm_ && late && b.armed != deadline_kind::stuck) return fire(c);
        down(c, b.state == life::killed ? exit_reason::killed() : exit_reason::shutdown());
        return;
    }
  }
  void fire(child_index c) {
    now_ = std::max(now_, bodies_[c].until);
    const auto which = std::exchange(bodies_[c].armed, deadline_kind::none);
    mind_.deadline(c, bodies_[c].incarnation, which, now_, out_);
  }
  void down(child_index c, exit_reason why) {
    body& b = bodies_[c];
    if (b.state == life::running) {
      const auto more = b.handled - std::exchange(b.handled_before, b.handled);
      const bool of_use = more > (why.what() == exit_reason::kind::killed ? 0 : 1);
      if (of_use || now_ - b.up_since >= specs_[c].backoff.max_delay) b.row = 0;
      if (spec_.serial) b.posted = true;
    }
    b.state = life::down;
    ended(c, std::move(why));
  }
  void ended(child_index c, exit_reason why) {
    mind_.ended(c, bodies_[c].incarnation, std::move(why), now_, out_, bodies_[c].handled);
  }

  void carry_out() {
    for (std::size_t i = 0; i < out_.size(); ++i) {
      note(out_[i]);
      carry_out(out_[i]);
    }
    out_.clear();
    for (child_index c = 0; c < bodies_.size(); ++c)
      if (!mind_.awaits(c, bodies_[c].incarnation, bodies_[c].armed))
        bodies_[c].armed = deadline_kind::none;
  }
  void carry_out(const action& a) {
    REQUIRE_FALSE(over_);
    if (a.what == kind::answer) REQUIRE(unanswered_.erase(a.call) == 1);  // once
    if (a.what == kind::exit || a.what == kind::fail_start) {
      for (const body& each : bodies_) REQUIRE(each.state == life::down);
      over_ = true;
    }
    if (a.child == no_child || a.what == kind::report) return;
    body& b = bodies_[a.child];
    // Whoever has asked for a start knows that it has failed.
    if (a.what == kind::answer && a.code == errc::failed) b.held = true;
    if (a.what == kind::answer) return;
    switch (a.what) {
      case kind::start:
        REQUIRE(b.state == life::down);  // one incarnation at a time
        REQUIRE(a.incarnation == b.incarnation + 1);
        if (alone() && !calls_) REQUIRE(now_ >= b.not_before);
        b.state = life::starting;
        b.incarnation = a.incarnation;
        b.armed = deadline_kind::none;
        b.posted = b.held = false;
        break;
      case kind::stop:
      case kind::kill:
        REQUIRE(b.state != life::down);
        b.state = a.what == kind::stop ? life::stopping : life::killed;
        break;
      case kind::retry_later:
        REQUIRE(b.state == life::down);
        if (a.which == deadline_kind::none) b.posted = true;
        else paused(a, b);
        break;
      case kind::hold:
        REQUIRE(b.state == life::down);
        b.held = true;
        b.row = 0;
        b.is_parked = false;
        break;
      case kind::park:
        b.is_parked = true;
        ++parked;
        break;
      case kind::runs_again: b.is_parked = false; break;
      default: break;
    }
    if (a.which == deadline_kind::none) return;
    b.armed = a.which;
    b.until = now_ + a.after;
  }
  /// Twice as long as the pause before, up to `most`; cut by chance to no less than half.
  void paused(const action& a, body& b) {
    ++pauses;
    ++b.row;
    const retry_options& how = specs_[a.child].backoff;
    REQUIRE((b.row <= how.max_attempts || b.is_parked));
    milliseconds whole = how.initial_delay;
    for (std::uint32_t n = 1; n < b.row && whole < how.max_delay; ++n) whole *= 2;
    whole = b.is_parked ? how.max_delay : std::min(whole, how.max_delay);
    REQUIRE(a.after <= whole);
    REQUIRE(2 * a.after >= whole);
    b.not_before = now_ + a.after;
  }

  /// When all has come to rest each child runs, or everybody has been told that it does not.
  void nobody_is_lost() {
    for (child_index c = mind_.first(); c != no_child; c = mind_.next(c)) {
      CAPTURE(c);
      CAPTURE(name(mind_.state(c)));
      REQUIRE((mind_.state(c) == child_state::running || bodies_[c].held));
    }
  }

  void note(const action& a) {
    const auto number = [](auto x) { return std::to_string(static_cast<std::int64_t>(x)) + ' '; };
    const std::string text = number(a.what) + number(a.which) + number(a.about) +
                             number(a.drop_mailbox) + number(a.late) + number(a.running) +
                             number(a.code) + number(a.child) + number(a.incarnation) +
                             number(a.call) + number(a.after.count()) + a.reason.text() + '\n';
    for (const char c : text)  // FNV-1a
      digest_ = (digest_ ^ static_cast<unsigned char>(c)) * 0x0000'0100'0000'01b3;
  }

  std::mt19937 random_;
  const bool backoffs_;
  const bool calls_;
  supervisor_spec spec_;
  decision mind_;
  std::vector<body> bodies_;
  std::map<child_index, child_options> specs_;
  std::vector<action> out_;
  milliseconds now_{0};
  call_id last_call_ = 0;
  std::set<call_id> unanswered_;
  bool calm_ = false;
  bool over_ = false;
  std::uint64_t digest_ = 0xcbf2'9ce4'8422'2325;
};

}  // namespace

TEST_CASE("without a backoff each action is, to the byte, what it was before there was one") {
  // Of the release before it. Whoever changes a rule for all children changes this number.
  constexpr std::uint64_t released = 11'840'135'890'413'660'960U;
  std::uint64_t all = 0;
  for (std::uint32_t seed = 1; seed <= 4'900; ++seed) {
    CAPTURE(seed);
    all = all * 31 + world{seed, with::nothing}.run();
  }
  CHECK(all == released);
}

TEST_CASE("with backoffs no child is lost, runs twice or too early, whatever happens") {
  std::size_t pauses = 0, parked = 0;
  for (std::uint32_t seed = 1; seed <= 20'000; ++seed) {
    CAPTURE(seed);
    world w{seed, with::backoffs};
    w.run();
    pauses += w.pauses;
    parked += w.parked;
  }
  CHECK(pauses > 10'000);
  CHECK(parked > 1'000);
}
