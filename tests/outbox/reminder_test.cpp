// SPDX-License-Identifier: BSD-3-Clause
#include "bank.hpp"

#include <coppice/runtime/durable/row_codec_private.hpp>

#include <unordered_set>

using namespace bank;
using namespace coppice;

namespace {

/// Records when each reminder's handler has run, without activating the actor.
struct alarm_site : site {
  alarm_site() {
    spec.passivate_after = 1s;
    how.before = [this](account&, const std::string& text) {
      runs[text].push_back(run.wall_time());
      return done{};
    };
  }
  std::map<std::string, std::vector<std::chrono::system_clock::time_point>> runs;
};

}  // namespace

TEST_CASE("a reminder activates its actor, on time and never early") {
  for (const std::chrono::milliseconds delay : {0ms, 37ms, 5'000ms, 7'200'000ms}) {
    for (const bool crashes : {false, true}) {
      CAPTURE(delay.count());
      CAPTURE(crashes);
      alarm_site s;
      s.start();
      const auto when = s.run.wall_time() + delay + 300us;
      REQUIRE(s.in_turn("ann", [when](account& a) { remind_at(a, "end", when, ring{"end"}); }));
      if (crashes) s.crash_and_start();
      s.run.advance(delay + 1s);
      REQUIRE(s.runs["end"].size() == 1);
      CHECK(s.runs["end"][0] >= when);
      CHECK(s.runs["end"][0] < when + 500ms);
      CHECK(s.seen_by("ann") == texts{"end"});
      CHECK(s.rows("w/") == 0);
    }
  }
}

TEST_CASE("a reminder may be a year ahead") {
  alarm_site s;
  s.start();
  REQUIRE(s.in_turn("ann", [](account& a) { remind_after(a, "renew", 24h * 365, ring{"renew"}); }));
  CHECK(s.store.records().all().at("s/accounts/ann").value.front() != store::tombstone_format);
  std::chrono::hours waited{0};
  SUBCASE("the clock is set") {}
  SUBCASE("the last days pass") { waited = 72h; }
  s.run.wall_time(s.run.wall_time() + 24h * 365 - waited - 1min);
  s.run.advance(waited);
  s.run.advance(50s);
  CHECK(s.runs.empty());
  s.run.advance(11s);
  CHECK(s.runs["renew"].size() == 1);
}

TEST_CASE("a reminder's effect is committed once, wherever the process is killed") {
  for (int kill_after = 0; kill_after < 30; ++kill_after) {
    CAPTURE(kill_after);
    site s{{.seed = static_cast<std::uint64_t>(kill_after),
            .max_latency = 2ms,
            .lose_one_reply_in = 5}};
    s.start();
    REQUIRE(s.in_turn("ann", [](account& a) { remind_after(a, "end", 10ms, ring{"end"}); }));
    s.run.advance(std::chrono::milliseconds{kill_after});
    s.crash_and_start();
    s.run.advance(2s);
    CHECK(s.seen_by("ann") == texts{"end"});
  }
}

TEST_CASE("a reminder that is cancelled, replaced or erased never fires, even if it was due") {
  site s;
  s.start();
  REQUIRE(s.tell("x", "y", {"adds the inbox"}));
  s.run.advance(1s);
  std::chrono::milliseconds wait{0};
  SUBCASE("before it is due") {}
  SUBCASE("in the inbox") { wait = 2s; }
  s.queue("accounts.inbox", site::verb::pause);
  for (const char* const who : {"cancels", "replaces", "erases"})
    REQUIRE(s.in_turn(who, [](account& a) { remind_after(a, "a/b", 1s, ring{"old"}); }));
  s.run.advance(wait);
  REQUIRE(s.in_turn("cancels", [](account& a) {
    CHECK(cancel_reminder(a, "a/b"));
    CHECK(!cancel_reminder(a, "a/b"));
  }));
  REQUIRE(s.in_turn("replaces", [](account& a) { remind_after(a, "a/b", 1s, ring{"new"}); }));
  REQUIRE(s.in_turn("erases", [](account& a) {
    remind_after(a, "other", 1s, ring{"old"});
    a.erase();
    CHECK(!has_reminder(a, "a/b"));
    remind_after(a, "later", 1s, ring{"after erase"});
  }));
  CHECK(s.rows("w/") == 2);
  s.crash_and_start();
  s.run.advance(100ms);
  s.queue("accounts.inbox", site::verb::resume);
  s.run.advance(5s);
  CHECK(s.seen_by("cancels").empty());
  CHECK(s.seen_by("replaces") == texts{"new"});
  CHECK(s.seen_by("erases") == texts{"after erase"});
}

TEST_CASE("a turn that throws neither sets nor cancels a reminder") {
  site s;
  s.start();
  REQUIRE(s.in_turn("ann", [](account& a) { remind_after(a, "kept", 2s, ring{"kept"}); }));
  CHECK(!s.in_turn("ann", [](account& a) {
    cancel_reminder(a, "kept");
    remind_after(a, "lost", 1s, ring{"lost"});
    throw std::runtime_error{"no"};
  }));
  s.run.advance(5s);
  CHECK(s.seen_by("ann") == texts{"kept"});
}

TEST_CASE("a periodic reminder keeps its phase, and fires once for several missed periods") {
  alarm_site s;
  s.start();
  REQUIRE(s.in_turn("ann", [](account& a) { remind_every(a, "tick", 10s, ring{"tick"}); }));
  s.run.advance(35s);
  CHECK(s.runs["tick"].size() == 3);
  s.crash();
  s.run.advance(100s);
  s.start();
  s.run.advance(2s);
  CHECK(s.runs["tick"].size() == 4);
  s.run.advance(4s);
  REQUIRE(s.runs["tick"].size() == 5);
  CHECK(std::chrono::abs(s.runs["tick"][4] - s.runs["tick"][0] - 130s) < 100ms);
  CHECK(s.rows("w/") == 1);
}

TEST_CASE("a periodic reminder that is set at each activation is not postponed by that") {
  alarm_site s;
  s.how.at_start = [](account& a) { remind_every(a, "tick", 10s, ring{"tick"}); };
  s.start();
  for (int i = 0; i < 7; ++i) {
    s.seen_by("ann");
    s.run.advance(5s);
  }
  CHECK(s.runs["tick"].size() == 3);
}

TEST_CASE("a handler may cancel or replace its own reminder") {
  site s;
  s.how.before = [](account& a, const std::string& text) {
    if (text == "cancels") cancel_reminder(a, "r");
    if (text == "replaces") remind_after(a, "r", 1s, ring{"replaced"});
    return done{};
  };
  s.start();
  for (const std::string who : {"cancels", "replaces"})
    REQUIRE(s.in_turn(who, [who](account& a) { remind_every(a, "r", 1s, ring{who}); }));
  s.run.advance(10s);
  CHECK(s.seen_by("cancels") == texts{"cancels"});
  CHECK(s.seen_by("replaces") == texts{"replaces", "replaced"});
}

TEST_CASE("a reminder whose handler fails is retried, and can be retried as a dead letter") {
  site s;
  s.spec.inbox.retry = {1s, 1s, 2};
  bool is_fixed = false;
  s.how.before = [&](account&, const std::string&) {
    return is_fixed ? result<done>{done{}} : fail("no");
  };
  s.start();
  REQUIRE(s.in_turn("ann", [](account& a) {
    remind_after(a, "throws", 10ms, ring{"1"});
    remind_after(a, "fails", 20ms, note{"ann", "1"});
    remind_after(a, "suspends", 30ms, slow_note{"ann", "1", 5});
  }));
  s.run.advance(5s);
  CHECK(s.queue("accounts.inbox").dead == 3);
  is_fixed = true;
  s.queue("accounts.inbox", site::verb::retry);
  s.run.advance(1s);
  CHECK(s.seen_by("ann") == texts(3, "1"));
}

namespace {

/// A site whose reminders become dead letters at their first failure.
struct failing_alarms : site {
  failing_alarms() {
    spec.passivate_after = 1s;
    spec.inbox.retry = {1s, 1s, 1};
    how.before = [this](account&, const std::string&) -> result<done> {
      ++runs;
      return fail("no");
    };
    start();
  }
  void set(std::chrono::milliseconds delay, const std::string& name = "end") {
    REQUIRE(in_turn("ann", [=](account& a) { remind_after(a, name, delay, ring{"1"}); }));
    run.advance(5s);
  }
  bool has(const std::string& name = "end") {
    bool found = false;
    REQUIRE(in_turn("ann", [&](account& a) { found = has_reminder(a, name); }));
    return found;
  }
  int runs = 0;
};

}  // namespace

TEST_CASE_FIXTURE(failing_alarms, "a one-time reminder ends with its dead letter") {
  set(10ms);
  REQUIRE(queue("accounts.inbox").dead == 1);
  CHECK(has());
  SUBCASE("which is dropped by its number") {
    const auto number = queue("accounts.inbox", verb::letters).letters.at(0).number;
    CHECK(queue("accounts.inbox", verb::drop, number).changed == 1);
  }
  SUBCASE("which is dropped with hundreds of others") {
    REQUIRE(in_turn("bob", [](account& a) {
      for (const std::string& name : numbered(250)) remind_after(a, name, 10ms, ring{"1"});
    }));
    run.advance(1min);
    CHECK(queue("accounts.inbox", verb::drop).changed == 251);
  }
  SUBCASE("which is dropped just before a crash") {
    queue("accounts.inbox", verb::pause);
    queue("accounts.inbox", verb::drop);
    crash_and_start();
    run.advance(1s);
    REQUIRE(queue("accounts.inbox", verb::resume).changed > 0);
  }
  const int runs_before = runs;
  run.advance(1min);
  CHECK_FALSE(has());
  CHECK(runs == runs_before);
  CHECK(queue("accounts.inbox").dead == 0);
  CHECK(queue("accounts.inbox").waiting == 0);
}

TEST_CASE_FIXTURE(failing_alarms, "the dead letters of reminders stay beyond the capacity") {
  spec.inbox.capacity = 32;
  crash_and_start();
  for (const std::string& name : numbered(34)) set(10ms, name);
  CHECK(queue("accounts.inbox", verb::letters).letters.size() == 34);
  CHECK(has("0"));
}

TEST_CASE_FIXTURE(failing_alarms, "dropping dead letters spares replaced and periodic reminders") {
  set(10ms);
  REQUIRE(in_turn("ann", [](account& a) { remind_every(a, "fee", 1s, ring{"1"}); }));
  set(1h);
  CHECK(queue("accounts.inbox", verb::drop).changed == 2);
  run.advance(1min);
  CHECK(has());
  CHECK(has("fee"));
}

TEST_CASE("a reminder waits if the clock is set back after it has left the store") {
  alarm_site s;
  s.start();
  const auto when = s.run.wall_time() + 1s;
  REQUIRE(s.in_turn("ann", [when](account& a) { remind_at(a, "end", when, ring{"end"}); }));
  s.run.advance(100ms);
  s.queue("accounts.inbox", site::verb::pause);
  s.run.advance(2s);
  s.run.wall_time(when - 10s);
  s.queue("accounts.inbox", site::verb::resume);
  s.run.advance(1min);
  REQUIRE(s.runs["end"].size() == 1);
  CHECK(s.runs["end"][0] >= when);
}

TEST_CASE("many reminders that are due together all fire") {
  alarm_site s;
  s.start();
  const auto when = s.run.wall_time() + 1min;
  for (const std::string& who : numbered(3))
    REQUIRE(s.in_turn(who, [when](account& a) {
      for (const std::string& name : numbered(1'000)) remind_at(a, name, when, ring{"due"});
    }));
  s.run.advance(70s);
  CHECK(s.runs["due"].size() == 3'000);
}

TEST_CASE("a reminder beyond the limits fails its turn") {
  site s;
  s.start();
  CHECK(mentions(s.in_turn("ann", [](account& a) { remind_after(a, "", 1s, ring{}); }),
                 "1 to 100 bytes"));
  CHECK(mentions(s.in_turn("ann", [](account& a) { remind_every(a, "r", 0s, ring{}); }),
                 "from 10 ms"));
  CHECK(mentions(s.in_turn("ann",
                           [](account& a) {
                             for (const std::string& name : numbered(1'001))
                               remind_after(a, name, 1s, ring{});
                           }),
                 "at most 1000 reminders"));
  CHECK(s.rows("w/") == 0);
  CHECK(s.in_turn("ann", [](account& a) {
    remind_at(a, "never", std::chrono::sys_seconds::max(), ring{"never"});
    remind_after(a, "not either", std::chrono::milliseconds::max(), ring{"never"});
    remind_at(a, "past", std::chrono::sys_seconds::min(), ring{"past"});
  }));
  s.run.advance(1h);
  CHECK(s.seen_by("ann") == texts{"past"});
}

TEST_CASE("a reminder that is set again in `started` keeps its attempts and its retry delay") {
  site s;
  s.spec.passivate_after = 1s;  // the retries also find the actor passivated
  s.spec.inbox.retry = {5s, 5s, 3};
  const auto when = s.run.wall_time() + 100ms;
  SUBCASE("at the same time") {
    s.how.at_start = [when](account& a) { remind_at(a, "r", when, ring{"r"}); };
  }
  SUBCASE("at once") {
    s.how.at_start = [](account& a) { remind_at(a, "r", wall_time(a), ring{"r"}); };
  }
  SUBCASE("after a delay") {
    s.how.at_start = [](account& a) { remind_after(a, "r", 100ms, ring{"r"}); };
  }
  SUBCASE("periodically") {
    s.how.at_start = [](account& a) { remind_every(a, "r", 1h, ring{"r"}); };
  }
  int runs = 0;
  s.how.before = [&runs](account&, const std::string&) { return ++runs, fail("no"); };
  s.start();
  s.seen_by("ann");
  REQUIRE(s.until([&] { return runs > 0; }, 2h));
  s.run.advance(1s);
  CHECK(runs == 1);
  s.crash_and_start();
  s.run.advance(10min);
  CHECK(runs == 3);
  CHECK(s.queue("accounts.inbox").dead == 1);
}

TEST_CASE("activations do not postpone a reminder that `started` sets with a delay") {
  site s;
  s.spec.passivate_after = 1s;
  s.how.at_start = [](account& a) { remind_after(a, "r", 1min, ring{"r"}); };
  s.start();
  for (int i = 0; i < 7; ++i, s.run.advance(10s)) s.seen_by("ann");
  CHECK(s.seen_by("ann") == texts{"r"});
}

TEST_CASE("`started` still moves a reminder to another time") {
  alarm_site s;
  auto when = s.run.wall_time() + 1min;
  s.how.at_start = [&when](account& a) { remind_at(a, "r", when, ring{"r"}); };
  s.start();
  s.seen_by("ann");
  when += 1min;
  s.run.advance(10s);
  s.seen_by("ann");
  REQUIRE(s.until([&] { return !s.runs["r"].empty(); }, 5min));
  CHECK(s.runs["r"][0] >= when);
}

TEST_CASE("a periodic reminder fires in each period of an outage, and leaves one dead letter") {
  site s;
  SUBCASE("with default options") {}
  SUBCASE("with one attempt") { s.spec.inbox.retry.max_attempts = 1; }
  bool is_down = true;
  int failures = 0;
  s.how.before = [&](account&, const std::string&) {
    return is_down ? (++failures, result<done>{fail("the bank is down")}) : done{};
  };
  s.start();
  REQUIRE(s.in_turn("ann", [](account& a) { remind_every(a, "fee", 1min, ring{"fee"}); }));
  s.run.advance(30min + 30s);
  s.crash_and_start();
  failures = 0;
  s.run.advance(30min);
  CHECK(failures == 30);
  REQUIRE(s.queue("accounts.inbox").dead == 1);
  // The letter is a copy: retrying it during the outage must not double the reminder.
  s.queue("accounts.inbox", site::verb::retry);
  s.run.advance(24h);
  CHECK(s.queue("accounts.inbox").waiting == 1);
  CHECK(s.queue("accounts.inbox").dead == 1);
  is_down = false;
  s.run.advance(10min);
  CHECK(s.seen_by("ann").size() == 10);
  s.queue("accounts.inbox", site::verb::retry);
  s.run.advance(1s);
  CHECK(s.seen_by("ann").size() == 10);
}

TEST_CASE("a failing periodic reminder does not expire with the inbox's other messages") {
  site s;
  bool is_down = true;
  s.how.before = [&](account&, const std::string&) {
    return is_down ? fail("the bank is down") : result<done>{done{}};
  };
  s.start();
  REQUIRE(s.in_turn("ann", [](account& a) { remind_every(a, "fee", 1min, ring{"fee"}); }));
  s.run.advance(90s);
  s.run.wall_time(s.run.wall_time() + 24h * 4'000);
  s.run.advance(2h);  // until the clock is trusted again
  is_down = false;
  s.run.advance(5min);
  CHECK(s.seen_by("ann").size() >= 4);
}

TEST_CASE("a periodic reminder that is blamed for crashes pauses for an hour, and then goes on") {
  site s;
  s.start();
  REQUIRE(s.in_turn("ann", [](account& a) {
    remind_every(a, "r", 1min, slow_note{"ann", "r", 10'000});
  }));
  s.run.advance(61s);
  for (int crash = 0; crash < 5; ++crash) {
    s.crash_and_start();
    s.run.advance(1s);
  }
  CHECK(s.queue("accounts.inbox").dead == 1);
  s.run.advance(55min);
  CHECK(s.seen_by("ann").empty());
  s.run.advance(15min);
  CHECK(s.seen_by("ann").size() >= 9);
}

TEST_CASE("a periodic reminder resumes after a clock that was far ahead is corrected") {
  for (const std::chrono::milliseconds period : {1min, 1'440min}) {
    for (const bool restarts : {false, true}) {
      CAPTURE(period.count());
      CAPTURE(restarts);
      alarm_site s;
      s.start();
      s.run.wall_time(s.run.wall_time() + 24h * 30);
      const auto later = s.run.wall_time() + 1h;
      REQUIRE(s.in_turn("ann", [period, later](account& a) {
        remind_every(a, "tick", period, ring{"tick"});
        remind_at(a, "once", later, ring{"once"});
      }));
      s.run.advance(2min + 1s);
      s.run.wall_time(s.run.wall_time() - 24h * 30);
      if (restarts) s.crash_and_start();
      s.run.advance(10min + period);
      s.runs.clear();
      s.run.advance(3 * period);
      CHECK(s.runs["tick"].size() == 3);
      CHECK(s.runs["once"].empty());
      CHECK(s.logged("wall clock that was ahead") == 1);
    }
  }
}

TEST_CASE("a clock that is set back a little does not make a periodic reminder fire again") {
  alarm_site s;
  s.start();
  REQUIRE(s.in_turn("ann", [](account& a) { remind_every(a, "fee", 1h, ring{"fee"}); }));
  s.run.advance(1h + 1s);
  s.run.wall_time(s.run.wall_time() - 20min);
  s.crash_and_start();
  s.run.advance(1h);
  CHECK(s.runs["fee"].size() == 1);
}

TEST_CASE("a reminder that is early by its actor's clock is late by no more than the difference") {
  alarm_site s;
  s.start();
  const auto when = s.run.wall_time() + 1s;
  REQUIRE(s.in_turn("ann", [when](account& a) { remind_at(a, "end", when, ring{"end"}); }));
  s.run.advance(100ms);
  s.queue("accounts.inbox", site::verb::pause);
  s.run.advance(2s);
  s.run.wall_time(when - 50ms);
  s.queue("accounts.inbox", site::verb::resume);
  s.run.advance(2s);
  REQUIRE(s.runs["end"].size() == 1);
  CHECK(s.runs["end"][0] >= when);
  CHECK(s.runs["end"][0] < when + 50ms);
}

namespace {

struct fee {
  static constexpr std::string_view name = "test.fee";
  int cents = 0, tax = 0;
};
struct swapped_fee {
  static constexpr std::string_view name = "test.fee";
  int tax = 0, cents = 0;
};

struct longer_fee {
  static constexpr std::string_view name = "test.fee";
  int cents = 0, tax = 0;
  std::string currency = "EUR";
};
template <class Fee>
struct invoice {
  static constexpr std::string_view name = "test.invoice";
  Fee item{};
  int count = 1;
};

template <class Fee>
class payer : public durable<history, get_history, Fee> {
 public:
  payer(std::chrono::seconds period, Fee event) : period_(period), event_(std::move(event)) {}
  void started() {
    if (period_ > 0s) remind_every(*this, "fee", period_, event_);
    else remind_after(*this, "fee", 1min, event_);
  }
  void on(const Fee&) { this->change().seen.emplace_back("fee"); }
  history on(const get_history&) const { return this->state(); }

 private:
  std::chrono::seconds period_;  ///< 0: the reminder fires once
  Fee event_;
};

struct payer_site : site {
  template <class Fee>
  void deploy(Fee event, std::chrono::seconds period = 1min) {
    more = [=, this](children& top) { payers = top.keyed<payer<Fee>>("payers", period, event); };
    if (tree) crash();
    start();
  }
  /// Activates the actor.
  std::size_t fees() { return run.ask(payers, get_history{"ann"}).value().seen.size(); }

  /// Rewrites the actor's record as release 0.3 does.
  void drop_schema_hash() {
    const store::record record = store.records().read({"s/payers/ann"});
    detail::reader from = detail::bounded_reader(std::string_view{record.value}.substr(1));
    detail::dedup_table table;
    std::string names;
    REQUIRE(table.read(from, names));
    const std::string hash = detail::row_value(table.outbox.reminders.at("fee").schema);
    std::string value = record.value;
    value.replace(value.find(hash), hash.size(), detail::row_value(std::string{}));
    store.records().write({"s/payers/ann", record.version, value});
  }

  ref<get_history> payers;
};

}  // namespace

TEST_CASE("a periodic reminder keeps its schedule when a build moves its event's fields") {
  payer_site s;
  s.deploy(fee{});
  s.fees();
  s.run.advance(150s);
  s.deploy(swapped_fee{});
  s.run.advance(155s);
  CHECK(s.fees() == 5);
}

TEST_CASE("a reminder that is due fires after a build has appended a field to its event") {
  const auto check = [](auto before, auto after, bool is_comparable, bool has_schema_hash = true) {
    for (const std::chrono::seconds period : {0s, 60s}) {
      CAPTURE(period.count());
      payer_site s;
      s.deploy(before, period);
      s.fees();
      s.run.advance(30s);
      if (!has_schema_hash) s.drop_schema_hash();
      s.deploy(after, period);
      s.run.advance(35s);
      CHECK(s.fees() == (period > 0s || is_comparable ? 1 : 0));  // or its delay starts again
      s.run.advance(1min);
      CHECK(s.fees() == (period > 0s ? 2 : 1));
    }
  };
  SUBCASE("at the end") { check(fee{}, longer_fee{}, true); }
  SUBCASE("in a nested struct") { check(invoice<fee>{}, invoice<longer_fee>{}, false); }
  SUBCASE("and is rolled back") { check(longer_fee{}, fee{}, false); }
  SUBCASE("which release 0.3 has stored") { check(fee{}, longer_fee{}, true, false); }
}

TEST_CASE("`started` replaces a reminder that is due if its value, event or period differs") {
  payer_site s;
  s.deploy(fee{});
  s.fees();
  s.run.advance(30s);
  SUBCASE("value") { s.deploy(fee{.cents = 1}); }
  SUBCASE("event") { s.deploy(invoice<fee>{}); }
  SUBCASE("period") { s.deploy(longer_fee{}, 50s); }
  s.run.advance(35s);
  CHECK(s.fees() == 0);
  s.run.advance(1min);
  CHECK(s.fees() == 1);
}

TEST_CASE("a reminder with another value and an appended field does not inherit the time") {
  payer_site s;
  s.deploy(fee{}, 0s);
  s.fees();
  s.deploy(longer_fee{.cents = 1}, 0s);
  s.run.advance(65s);
  CHECK(s.fees() == 0);
}

TEST_CASE("`started` keeps a reminder whose unordered container has another order") {
  using labelled = invoice<std::unordered_set<int>>;
  payer_site s;
  s.deploy(labelled{{1, 2, 3}});
  s.fees();
  s.deploy(labelled{{3, 2, 1}});
  s.run.advance(65s);
  CHECK(s.fees() == 1);
}
