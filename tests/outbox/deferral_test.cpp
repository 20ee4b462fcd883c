// SPDX-License-Identifier: BSD-3-Clause
// A handler may postpone its own request, although the request's idempotency key is then in use.
#include "bank.hpp"
#include "trace/spans.hpp"

#include <coppice/actors/retry.hpp>
#include <coppice/runtime/durable/commit.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

using namespace bank;
using namespace coppice;

namespace {

struct takings {
  int payments = 0;
};
struct payment {
  static constexpr std::string_view name = "test.payment";
  std::string till{}, request{};
  int attempt = 0;
  static constexpr auto key = &payment::till;
  static constexpr auto idempotency_key = &payment::request;
  using reply = done;
};
struct resume_payment {
  payment what{};
  std::string till = what.till;
  static constexpr auto key = &resume_payment::till;
  using reply = done;
};
struct count_payments {
  std::string till{};
  static constexpr auto key = &count_payments::till;
  using reply = takings;
};

enum class detour {
  reminder,
  own_group,
  queue,
  topic,
  timer,
  send_to_self,
  ask_queue,
  ask_own_group,
  poll_then_queue,
  continuation,
  guard,
  volatile_topic,
  ask_topic
};
constexpr detour stored_detours[] = {detour::reminder, detour::own_group, detour::queue,
                                     detour::topic};
constexpr detour all_detours[] = {detour::reminder,  detour::own_group,     detour::queue,
                                  detour::topic,     detour::timer,         detour::send_to_self,
                                  detour::ask_queue, detour::ask_own_group, detour::continuation,
                                  detour::guard,     detour::volatile_topic};

struct till_script {
  detour by = detour::reminder;
  int deferrals = 0;  ///< the first runs defer the event
  int failures = 0;  ///< the runs after those fail
  bool counts_attempts = false, is_audited = false, fails_after_deferring = false;
  bool uses_attempt = false;  ///< a run that defers then returns an error
  int runs = 0;
  ref<payment> queue{}, topic{}, audit_queue{}, audit_topic{}, guarded{}, volatile_topic{};
};

class till : public durable<takings, payment, resume_payment, count_payments> {
 public:
  explicit till(till_script* script) : script_(*script) {}

  result<done> on(const payment& p) {
    if (++script_.runs <= script_.deferrals) {
      defer({p.till, p.request, p.attempt + (script_.counts_attempts ? 1 : 0)});
      if (script_.uses_attempt) return fail("not yet");
      if (script_.fails_after_deferring) return retry_later("not yet");
      return done{};
    }
    if (script_.runs <= script_.deferrals + script_.failures) return fail("the bank is down");
    if (script_.is_audited) {
      deliver(*this, script_.audit_queue, p);
      deliver(*this, script_.audit_topic, p);
      deliver(*this, script_.queue, payment{"other", p.request});
      script_.is_audited = false;
    }
    ++change().payments;
    return done{};
  }
  done on(const resume_payment& r) {
    deliver(*this, own_group<payment>(*this), r.what);
    return {};
  }
  takings on(const count_payments&) const { return state(); }

 private:
  void defer(const payment& p) {
    switch (script_.by) {
      case detour::reminder: return remind_after(*this, "payment", 1s, p);
      case detour::own_group: return deliver(*this, own_group<payment>(*this), p);
      case detour::queue: return deliver(*this, script_.queue, p);
      case detour::topic: return deliver(*this, script_.topic, p);
      case detour::poll_then_queue:
        if (!cancel_reminder(*this, "poll")) return remind_every(*this, "poll", 1s, p);
        return deliver(*this, script_.queue, p);
      case detour::continuation:
        return ask(self(), count_payments{p.till}, 1min).then([this, p](const result<takings>&) {
          deliver(*this, script_.queue, p);
        });
      case detour::ask_topic: return ask(script_.topic, p, 1min).then([](const result<done>&) {});
      case detour::guard: return send(script_.guarded, p);
      case detour::volatile_topic: return deliver(*this, script_.volatile_topic, p);
      case detour::timer: return void(send_after(1s, p));
      case detour::send_to_self: return send(self(), p);
      case detour::ask_own_group:
        return ask(own_group<payment>(*this), p, 1min).then([](const result<done>&) {});
      case detour::ask_queue: return ask(script_.queue, p, 1min).then([](const result<done>&) {});
    }
  }

  till_script& script_;
};

class payment_auditor : public actor<payment> {
 public:
  done on(const payment&) { return {}; }
};

struct till_site : site {
  explicit till_site(till_script with, std::uint32_t attempts = 20) : script(std::move(with)) {
    more = [this, attempts](children& top) {
      tills = top.keyed<till>({.id = "tills", .inbox = {.retry = {1s, 1h, attempts}}}, &script);
      const auto auditor = top.add<payment_auditor>("auditor");
      script.queue = top.queue<payment>("postponed", tills);
      script.topic = top.topic<payment>("payments");
      script.audit_queue = top.queue<payment>("audit", auditor);
      script.audit_topic = top.topic<payment>("audits");
      script.guarded = top.guard("guard", top.queue<payment>("outer", script.queue));
      script.volatile_topic = top.topic<payment>("live");
      top.subscribe_volatile("listener", script.volatile_topic, tills);
      top.subscribe("first", script.topic, tills);
      top.subscribe("second", script.topic, tills);
      top.subscribe("audited", script.audit_topic, auditor);
    };
    start();
  }
  int payments() {
    run.advance(20s);
    return run.ask(tills, count_payments{"a"}).value().payments;
  }
  /// Sends the request again in every way that there is.
  void repeat(const payment& p) {
    for (const ref<payment>& to : {ref<payment>{tills}, script.queue, script.topic})
      CHECK(run.ask(to, p));
    run.send(tills, p);
    CHECK(in_turn("ann", [this, p](account& a) { deliver(a, tills, p); }));
  }

  till_script script;
  keyed_ref<till> tills;
};

}  // namespace

TEST_CASE("a deferred request runs its handler once more, and repeats get the stored reply") {
  for (const detour by : all_detours)
    for (const int deferrals : {1, 3})
      for (const bool counts_attempts : {false, true}) {
        INFO(static_cast<int>(by), " ", deferrals, " ", counts_attempts);
        till_site s{{.by = by, .deferrals = deferrals, .counts_attempts = counts_attempts}};
        REQUIRE(s.run.ask(s.tills, payment{"a", "r"}));
        CHECK(s.run.ask(s.tills, payment{"a", "r"}));
        CHECK(s.payments() == 1);
        s.repeat({"a", "r"});
        CHECK(s.payments() == 1);
        CHECK(s.script.runs == deferrals + 1);
      }
}

TEST_CASE("a deferred request survives a crash, and failures of its handler") {
  for (const detour by : stored_detours) {
    INFO(static_cast<int>(by));
    till_site s{{.by = by, .deferrals = 1, .failures = 2}};
    REQUIRE(s.run.ask(s.tills, payment{"a", "r"}));
    s.crash_and_start();
    CHECK(s.payments() == 1);
  }
}

TEST_CASE("a request from a queue can be deferred, while its duplicates are still dropped") {
  for (const detour by : all_detours) {
    INFO(static_cast<int>(by));
    till_site s{{.by = by, .deferrals = 2}};
    for (int i = 0; i < 3; ++i) REQUIRE(s.run.ask(s.script.queue, payment{"a", "r"}));
    CHECK(s.payments() == 1);
    CHECK(s.script.runs == 3);
  }
}

TEST_CASE("passing a request on to other consumers lets no duplicate through") {
  till_site s{{.is_audited = true}};
  REQUIRE(s.run.ask(s.script.queue, payment{"a", "r"}));
  CHECK(s.payments() == 1);
  s.repeat({"a", "r"});
  CHECK(s.payments() == 1);
}

TEST_CASE("what an actor delivers to itself repeats only its own earlier deliveries") {
  till_site s{{}};
  REQUIRE(s.run.ask(s.tills, payment{"a", "from a caller"}));
  REQUIRE(s.run.ask(s.tills, resume_payment{{"a", "from a caller"}}));
  CHECK(s.payments() == 2);
  for (int i = 0; i < 2; ++i) REQUIRE(s.run.ask(s.tills, resume_payment{{"a", "its own"}}));
  CHECK(s.payments() == 3);
  s.repeat({"a", "its own"});
  CHECK(s.payments() == 3);
}

TEST_CASE("an actor's own delivery that defers itself and fails is applied once") {
  till_site s{{.by = detour::queue, .deferrals = 1, .fails_after_deferring = true}};
  REQUIRE(s.run.ask(s.tills, resume_payment{{"a", "r"}}));
  CHECK(s.payments() == 1);
}

TEST_CASE("the ask of an actor's own delivery is applied once, whatever happens before its retry") {
  till_site s{{.by = detour::ask_queue, .counts_attempts = true}, 1};
  bool is_key_used_before = false;
  SUBCASE("a caller has used the key before") { is_key_used_before = true; }
  SUBCASE("a caller uses the key in between") {}
  const auto run_and_fail = [&s](const std::function<void()>& trigger) {
    s.script.deferrals = s.script.runs + 1;
    s.script.uses_attempt = true;
    trigger();
    return s.payments();
  };
  if (is_key_used_before) REQUIRE(s.run.ask(s.tills, payment{"a", "r"}));
  run_and_fail([&s] { REQUIRE(s.run.ask(s.tills, resume_payment{{"a", "r"}})); });
  REQUIRE(s.run.ask(s.tills, payment{"a", "r"}));
  REQUIRE(s.payments() == 2);
  REQUIRE(s.queue("tills.inbox").dead == 1);
  CHECK(run_and_fail([&s] { s.queue("tills.inbox", site::verb::retry); }) == 2);
}

TEST_CASE("a deferred event supplies its request's reply although the clock has jumped") {
  till_site s{{.by = detour::queue, .deferrals = 1, .fails_after_deferring = true}};
  s.run.advance(2s);
  REQUIRE_FALSE(s.run.ask(s.tills, payment{"a", "r"}));
  s.run.wall_time(s.run.wall_time() + 25h);
  s.run.advance(5s);
  s.run.wall_time(s.run.wall_time() - 25h);
  s.run.advance(130s);
  CHECK(s.run.ask(s.tills, payment{"a", "r"}));
  CHECK(s.payments() == 1);
}

TEST_CASE("without the rule for deferred events, the stored reply answers them") {
  for (const detour by : all_detours) {
    till_site s{{.by = by, .deferrals = 1}};
    detail::context_of(*detail_ref::get(s.tills)).rules.separate_deferred_events = false;
    REQUIRE(s.run.ask(s.tills, payment{"a", "r"}));
    CHECK(s.payments() == 0);
  }
}

TEST_CASE("a request that a periodic reminder passes on to a queue runs its handler") {
  till_site s{{.by = detour::poll_then_queue, .deferrals = 2}};
  REQUIRE(s.run.ask(s.tills, payment{"a", "1"}));
  s.run.advance(10s);
  CHECK(s.run.ask(s.tills, count_payments{"a"}).value().payments == 1);
}

TEST_CASE("a request can be deferred more often than a trace can be deep") {
  till_site s{{.by = detour::queue, .deferrals = 300}};
  const auto seen = traced::record(s.run.system(), 1);
  REQUIRE(s.run.ask(s.tills, payment{"a", "r"}));
  CHECK(s.payments() == 1);
}

TEST_CASE("a deferred event outlives its key, and its row expires") {
  till_site s{{.by = detour::queue, .deferrals = 1, .counts_attempts = true}};
  s.queue("postponed", site::verb::pause);
  REQUIRE(s.run.ask(s.tills, payment{"a", "r"}));
  s.run.advance(25h);
  REQUIRE(s.run.ask(s.tills, payment{"a", "r"}));
  s.queue("postponed", site::verb::resume);
  CHECK(s.payments() == 2);
  s.run.advance(25h);
  CHECK(s.replies() == 0);
}

TEST_CASE(
    "a deferred event that runs after its key has expired does not affect the key's next use") {
  for (const detour by : {detour::queue, detour::ask_queue}) {
    till_site s{{.by = by, .deferrals = 1}};
    s.queue("postponed", site::verb::pause);
    REQUIRE(s.run.ask(s.tills, payment{"a", "r"}));
    s.run.advance(25h);
    s.queue("postponed", site::verb::resume);
    REQUIRE(s.payments() == 1);
    s.script.runs = 0;
    REQUIRE(s.run.ask(s.tills, payment{"a", "r"}));
    CHECK(s.payments() == 2);
  }
}

TEST_CASE("copies of the asks from two uses of a key are recognised in any order") {
  till_site s{{.by = detour::ask_topic, .deferrals = 2}};
  for (const char* const id : {"first", "second"}) s.queue(id, site::verb::pause);
  REQUIRE(s.run.ask(s.tills, payment{"a", "r"}));
  s.run.advance(25h);
  REQUIRE(s.run.ask(s.tills, payment{"a", "r"}));
  for (const char* const id : {"first", "second"}) {
    s.queue(id, site::verb::resume);
    CHECK(s.payments() == 2);
  }
}

TEST_CASE("a second run of a handler repeats the timer of the first") {
  till_site s{{.by = detour::timer, .deferrals = 2, .fails_after_deferring = true}};
  for (int i = 0; i < 2; ++i) REQUIRE_FALSE(s.run.ask(s.tills, payment{"a", "r"}));
  CHECK(s.payments() == 1);
}

TEST_CASE("an event without a tag runs if its key's row lists it") {
  till_site s{{}};
  REQUIRE(s.run.ask(s.tills, payment{"a", "r"}));
  replies_in::use_single_rows(s.store.records());
  s.crash_and_start();
  const auto [key, stored] = *s.store.records().all().lower_bound("i/");
  detail::idempotency_record row;
  REQUIRE(detail::read_value(stored.value, row));
  row.deferrals.push_back({"postponed"});
  s.store.records().write(store::change{"x", 0, {}, false, {{key, detail::row_value(row)}}});
  REQUIRE(s.run.ask(s.script.queue, payment{"a", "r", 1}));
  CHECK(s.run.ask(s.tills, payment{"a", "r"}));
  CHECK(s.payments() == 2);
}

TEST_CASE("a one-way repeat does not take the place of a delivered event") {
  till_site s{{.by = detour::own_group, .deferrals = 1}};
  for (int i = 0; i < 2; ++i) s.run.send(s.tills, payment{"a", "r"});
  CHECK(s.payments() == 1);
}

namespace {

/// Passes its payment on to the queue in each period of a reminder, until it is asked for the sum.
class standing_order : public durable<takings, payment, resume_payment, count_payments> {
 public:
  explicit standing_order(till_script* script) : script_(*script) {}
  done on(const resume_payment& r) {
    remind_every(*this, "order", 1h, r.what);
    return {};
  }
  done on(const payment& p) {
    if (p.attempt == 0) {
      ++script_.runs;
      deliver(*this, script_.queue, payment{p.till, p.request, 1});
    } else {
      ++change().payments;
    }
    return {};
  }
  takings on(const count_payments&) {
    cancel_reminder(*this, "order");
    return state();
  }

 private:
  till_script& script_;
};

}  // namespace

TEST_CASE(
    "each event of a periodic reminder runs, also if they pile up beyond the key's lifetime") {
  site s;
  till_script script;
  keyed_ref<standing_order> orders;
  s.more = [&](children& top) {
    orders = top.keyed<standing_order>({.id = "orders", .idempotency_ttl = 2h}, &script);
    script.queue = top.queue<payment>("postponed", orders);
  };
  s.start();
  s.queue("postponed", site::verb::pause);
  REQUIRE(s.run.ask(orders, resume_payment{{"a", "r"}}));
  s.run.advance(5h + 30min);
  s.queue("postponed", site::verb::resume);
  s.run.advance(1min);
  CHECK(script.runs == 5);
  CHECK(s.run.ask(orders, count_payments{"a"}).value().payments == 5);

  // The periods have left no reply, so the first request with their key is new.
  for (int i = 0; i < 2; ++i) REQUIRE(s.run.ask(orders, payment{"a", "r", 1}));
  CHECK(s.run.ask(orders, count_payments{"a"}).value().payments == 6);
  s.run.advance(2h + 1min);
  REQUIRE(s.run.ask(orders, payment{"a", "r", 1}));
  CHECK(s.run.ask(orders, count_payments{"a"}).value().payments == 7);
}

namespace {

struct split_state {
  bool is_split = false;
  int payments = 0;
};

/// Passes its first payment on in `deferrals` parts, or else in a reminder. `failures`: 1: it then
/// returns an error; 2: it commits and crashes.
class splitter : public durable<split_state, payment, count_payments> {
 public:
  explicit splitter(till_script* script) : script_(*script) {}
  task<result<done>> on(const payment& p) {
    if (std::exchange(change().is_split, true)) {
      change().payments += p.attempt > 0 || !script_.counts_attempts ? 1 : 0;
      co_return done{};
    }
    for (int part = 1; part <= script_.deferrals; ++part)
      deliver(*this, script_.queue, payment{p.till, p.request, script_.counts_attempts ? part : 0});
    if (script_.is_audited) {
      for (int other = 0; other < 1'000; ++other)
        deliver(*this, script_.audit_queue, payment{std::to_string(other), p.request});
    } else if (script_.deferrals == 0) {
      remind_after(*this, "part", 1s, payment{p.till, p.request, 1});
    }
    if (script_.failures == 0) co_return done{};
    auto committed = commit(*this);
    co_await committed;
    if (script_.failures == 1) co_return retry_later("not yet");
    throw std::runtime_error{"after the commit"};
  }
  takings on(const count_payments&) const { return {state().payments}; }

 private:
  till_script& script_;
};

struct splitter_site : site {
  explicit splitter_site(till_script with) : script(std::move(with)) {
    more = [this](children& top) {
      splitters = top.keyed<splitter>("splitters", &script);
      script.queue = top.queue<payment>("postponed", splitters);
      script.audit_queue = top.queue<payment>("audit", top.add<payment_auditor>("auditor"));
    };
    start();
  }
  int payments() {
    run.advance(1min);
    return run.ask(splitters, count_payments{"a"}).value().payments;
  }

  till_script script;
  keyed_ref<splitter> splitters;
};

}  // namespace

TEST_CASE("a committed deferral is kept if its run then fails or crashes") {
  for (const int failures : {1, 2})
    for (const bool is_retry_first : {false, true}) {
      INFO(failures, " ", is_retry_first);
      splitter_site s{{.deferrals = 1, .failures = failures, .counts_attempts = true}};
      if (is_retry_first) s.queue("postponed", site::verb::pause);
      REQUIRE_FALSE(s.run.ask(s.splitters, payment{"a", "r"}));
      CHECK(s.payments() == (is_retry_first ? 0 : 1));
      CHECK(s.run.ask(s.splitters, payment{"a", "r"}));
      s.queue("postponed", site::verb::resume);
      CHECK(s.payments() == 1);
    }
}

TEST_CASE("a deferred event answers the retry of an equal request that has failed") {
  splitter_site s{{.deferrals = 1, .failures = 1}};
  REQUIRE_FALSE(s.run.ask(s.splitters, payment{"a", "r"}));
  CHECK(s.payments() == 1);
  CHECK(s.run.ask(s.splitters, payment{"a", "r"}));
  CHECK(s.payments() == 1);
}

TEST_CASE("a request can be deferred in more parts than a span can have children") {
  splitter_site s{{.deferrals = 1'200, .counts_attempts = true}};
  s.queue("postponed", site::verb::pause);
  for (int i = 0; i < 2; ++i) REQUIRE(s.run.ask(s.script.queue, payment{"a", "r"}));
  s.queue("postponed", site::verb::resume);
  CHECK(s.payments() == 1'200);  // so the repeat has taken no part's place
}

TEST_CASE("events for many other keys do not displace a deferral") {
  splitter_site s{{.deferrals = 1, .is_audited = true}};
  REQUIRE(s.run.ask(s.splitters, payment{"a", "r"}));
  CHECK(s.payments() == 1);
}

TEST_CASE("a reminder does not take the key of a request that has not finished") {
  for (const int failures : {1, 2}) {
    splitter_site s{{.failures = failures, .counts_attempts = true}};
    REQUIRE_FALSE(s.run.ask(s.splitters, payment{"a", "r"}));
    CHECK(s.payments() == 1);
    CHECK(s.run.ask(s.splitters, payment{"a", "r"}));
  }
}

namespace {

struct invoice {
  std::string text{};
};
struct send_invoice {
  static constexpr std::string_view name = "test.send_invoice";
  std::string till{}, request{};
  static constexpr auto key = &send_invoice::till;
  static constexpr auto idempotency_key = &send_invoice::request;
  using reply = invoice;
};

/// Replies with almost as much as a key's row can keep, and defers the payment three times.
class biller : public durable<takings, send_invoice, payment, count_payments> {
 public:
  explicit biller(const ref<payment>* queue) : queue_(*queue) {}
  invoice on(const send_invoice& i) {
    deliver(*this, queue_, payment{i.till, i.request, 1});
    return {std::string((std::size_t{512} << 10) - 16, 'x')};
  }
  done on(const payment& p) {
    if (p.attempt < 3) deliver(*this, queue_, payment{p.till, p.request, p.attempt + 1});
    else ++change().payments;
    return {};
  }
  takings on(const count_payments&) const { return state(); }

 private:
  const ref<payment>& queue_;
};

}  // namespace

TEST_CASE("deferred events run beside the largest reply") {
  site s;
  ref<payment> queue;
  keyed_ref<biller> billers;
  s.more = [&](children& top) {
    billers = top.keyed<biller>("billers", &queue);
    queue = top.queue<payment>("postponed", billers);
  };
  s.start();
  s.queue("postponed", site::verb::pause);
  REQUIRE(s.run.ask(billers, send_invoice{"a", "r"}));
  s.run.advance(1s);
  s.queue("postponed", site::verb::resume);
  s.run.advance(1min);
  CHECK(s.run.ask(billers, count_payments{"a"}).value().payments == 1);
  CHECK(s.run.ask(billers, send_invoice{"a", "r"}));
}
