// SPDX-License-Identifier: BSD-3-Clause
// One receiver's trouble delays only that receiver.
#include "bank.hpp"

using namespace bank;
using namespace coppice;

namespace {

constexpr int slow_ms = 5'000, forever_ms = 2'000'000'000;

struct crowded_site : site {
  crowded_site() {
    how.before = [this](account&, const std::string& text) {
      quick += text == "quick";
      return done{};
    };
  }
  /// Each message has a sender of its own, so that none waits for another.
  void add_backlogs(int actors, int each, int takes_ms) {
    for (int i = 0; i < actors * each; ++i)
      REQUIRE(in_turn("sender" + std::to_string(i), [=, this](account& a) {
        deliver(a, accounts, slow_note{"slow" + std::to_string(i / each), "slow", takes_ms});
      }));
  }
  /// How long three messages for each of 20 other actors take.
  std::chrono::milliseconds time_for_others() {
    const auto begin = run.now();
    for (const std::string& other : numbered(20, "other"))
      REQUIRE(tell("zoe", other, texts(3, "quick")));
    REQUIRE(until([this] { return quick == 60; }, 10min));
    return run.now() - begin;
  }

  int quick = 0;
};

}  // namespace

TEST_CASE("slow or hanging actors with long backlogs do not delay the others of their inbox") {
  crowded_site s;
  int actors = 4, takes_ms = slow_ms;
  bool crashes = false;
  SUBCASE("default options") {}
  SUBCASE("after a crash") { crashes = true; }
  SUBCASE("with max_wait") { s.spec.max_wait = 100ms; }
  SUBCASE("with small mailboxes") { s.spec.child.capacity = 2; }
  SUBCASE("handlers that never return") {
    actors = 25;
    takes_ms = forever_ms;
  }
  s.start();
  s.add_backlogs(actors, 150, takes_ms);
  s.run.advance(10s);
  if (crashes) s.crash_and_start();
  CHECK(s.time_for_others() < 2s);
}

TEST_CASE("when slow actors outnumber the permits, all receivers take turns") {
  crowded_site s;
  s.spec.inbox = {.max_in_flight = 8, .attempt_timeout = 6s};
  int takes_ms = slow_ms;
  SUBCASE("slow") {}
  SUBCASE("hanging") { takes_ms = forever_ms; }
  s.start();
  s.add_backlogs(16, 50, takes_ms);
  CHECK(s.time_for_others() < 90s);  // the backlogs take 500 s, or for ever
}

TEST_CASE("an actor that sheds deliveries gets them all, at its own pace") {
  crowded_site s;
  s.spec.max_wait = 100ms;
  s.start();
  s.add_backlogs(1, 100, 500);
  s.run.advance(60s);
  CHECK(s.seen_by("slow0").size() == 100);
}

TEST_CASE("stored messages run although their actor's mailbox stays half an hour deep") {
  crowded_site s;
  s.spec.inbox.retry.max_attempts = 1;
  ref<note> receiver;
  s.more = [&](children&) { receiver = s.accounts; };
  SUBCASE("from an inbox") {}
  SUBCASE("from a queue, through a guard") {
    s.more = [&](children& top) {
      receiver = top.queue<note>({.id = "notes", .retry = s.spec.inbox.retry},
                                 top.guard({.id = "guard"}, ref<note>{s.accounts}));
    };
  }
  s.start();
  const slow_note one_minute{"bob", "slow", 60'000};
  for (int i = 0; i < 30; ++i) s.run.send(s.accounts, one_minute);
  REQUIRE(s.in_turn("ann", [&](account& a) {
    for (int i = 0; i < 3; ++i) deliver(a, receiver, note{"bob", "quick"});
  }));
  for (int minute = 0; minute < 180; ++minute) {
    s.run.send(s.accounts, one_minute);
    s.run.advance(1min);
  }
  CHECK(s.quick == 3);  // the first has started load shedding
}

TEST_CASE("a delivery uses no attempt or permit while its uncommitted turn waits for a restart") {
  site s;
  s.spec.child.backoff = {20s, 20s, 10};
  ref<note> queue;
  s.more = [&](children& top) {
    queue = top.queue<note>(
        {.id = "notes", .retry = {1s, 1s, 1}, .max_in_flight = 1, .attempt_timeout = 1s},
        s.accounts);
  };
  int runs = 0;
  s.how.before = [&](account&, const std::string& text) {
    if (text == "throws") throw std::runtime_error{"on purpose"};
    if (text == "healthy" && ++runs <= 2) s.run.send(s.accounts, note{"bob", "throws"});
    return done{};
  };
  s.start();
  s.run.send(s.accounts, note{"bob", "throws"});
  REQUIRE(s.run.ask(queue, note{"bob", "healthy"}));
  REQUIRE(s.until([&] { return runs > 0; }, 1min));
  REQUIRE(s.run.ask(queue, note{"ann", "other"}));
  s.run.advance(3s);
  CHECK(s.seen_by("ann") == texts{"other"});
  s.run.advance(2min);
  CHECK(s.seen_by("bob") == texts{"healthy"});
  CHECK(s.queue("notes").dead == 0);
}

TEST_CASE("the growing wait for an actor that hangs ends with the message's time to live") {
  site s;
  ref<note> queue;
  s.more = [&](children& top) {
    queue = top.queue<note>({.id = "notes", .time_to_live = 90min}, s.accounts);
  };
  s.start();
  s.run.send(s.accounts, slow_note{"bob", "slow", forever_ms});
  REQUIRE(s.run.ask(queue, note{"bob", "waits"}));
  s.run.advance(91min);
  const auto letters = s.queue("notes", site::verb::letters).letters;
  REQUIRE(letters.size() == 1);
  const auto whole = s.queue("notes", site::verb::letter, letters[0].number).letters.at(0);
  CHECK(whole.causes.front().times == 5);  // after 10, 20, 40, 80 and 90 minutes
}

TEST_CASE("slow and parked keys do not starve the other keys of a queue") {
  crowded_site s;
  ref<slow_note> queue;
  s.more = [&](children& top) {
    queue = top.queue<slow_note>({.id = "notes", .max_in_flight = 8}, s.accounts);
  };
  SUBCASE("slow") {}
  SUBCASE("parked") {
    s.spec.child.backoff = {1ms, 10ms, 1};
    s.how.at_start = [](account& a) {
      if (a.key().starts_with("slow")) throw std::runtime_error{"damaged"};
    };
  }
  s.start();
  for (int i = 0; i < 2'000; ++i)
    REQUIRE(s.run.ask(queue, slow_note{"slow" + std::to_string(i % 40), "slow", slow_ms}));
  s.run.advance(10s);
  for (const std::string& other : numbered(20, "other"))
    REQUIRE(s.run.ask(queue, slow_note{other, "quick", 0}));
  CHECK(s.until([&] { return s.quick == 20; }, 90s));  // the backlogs take 1,250 s
}

TEST_CASE("keys that hang behind a guard do not keep the permits of their queue") {
  crowded_site s;
  ref<note> queue;
  s.more = [&](children& top) {
    queue = top.queue<note>({.id = "notes", .max_in_flight = 2, .attempt_timeout = 5s},
                            top.guard({.id = "guard"}, ref<note>{s.accounts}));
  };
  s.start();
  for (const std::string& who : numbered(4, "slow")) {
    s.run.send(s.accounts, slow_note{who, "slow", forever_ms});
    REQUIRE(s.run.ask(queue, note{who, "waits"}));
  }
  s.run.advance(3h);
  REQUIRE(s.run.ask(queue, note{"ann", "quick"}));
  CHECK(s.until([&] { return s.quick == 1; }, 30s));
}

TEST_CASE("the search for a poison message does not delay other reminders") {
  crowded_site s;
  s.start();
  for (const std::string& who : numbered(20, "slow"))
    REQUIRE(s.in_turn(who, [who](account& a) {
      remind_after(a, "r", 1s, slow_note{who, "slow", 30'000});
    }));
  REQUIRE(s.in_turn("ann", [](account& a) { remind_after(a, "r", 8s, ring{"quick"}); }));
  int crashes = 1;
  SUBCASE("after one crash") {}
  SUBCASE("when the slow ones are suspects") { crashes = 2; }
  for (int i = 0; i < crashes; ++i) {
    s.run.advance(2s);
    s.crash_and_start();
  }
  CHECK(s.until([&] { return s.quick == 1; }, 7s));
  s.run.advance(11min);
  for (const std::string& who : numbered(20, "slow")) CHECK(s.seen_by(who).size() == 1);
  CHECK(s.queue("accounts.inbox").dead == 0);
}

TEST_CASE("the search for a poison message delays no reminder, however large `in_hand` is") {
  crowded_site s;
  s.spec.inbox.max_in_flight = 20'000;
  s.start();
  for (const std::string& who : numbered(2, "slow"))
    REQUIRE(s.in_turn(who, [who](account& a) {
      for (const std::string& name : numbered(600))
        remind_after(a, name, 1s, slow_note{who, "slow", 30'000});
    }));
  REQUIRE(s.in_turn("ann", [](account& a) { remind_after(a, "r", 5s, ring{"quick"}); }));
  s.run.advance(3s);
  s.crash_and_start();
  CHECK(s.until([&] { return s.quick == 1; }, 5s));
}

TEST_CASE("a poison message makes no dead letters of other partitions or queues") {
  site s;
  ref<slow_note> queue;
  s.more = [&](children& top) { queue = top.queue<slow_note>("notes", s.accounts); };
  s.start();
  REQUIRE(s.in_turn("ann", [](account& a) {
    remind_after(a, "r", 10ms, slow_note{"ann", "healthy", 2'000});
  }));
  for (const std::string& who : numbered(20))
    REQUIRE(s.run.ask(queue, slow_note{who, "healthy", 2'000}));
  bool is_killed = false;
  s.how.before = [&is_killed](account&, const std::string& text) {
    is_killed = is_killed || text == "poison";
    return text == "poison" ? retry_later("the process dies") : result<done>{done{}};
  };
  REQUIRE(s.run.ask(queue, slow_note{"eve", "poison", 100}));
  for (const auto end = s.run.now() + 60s; s.run.now() < end; s.run.advance(1ms))
    if (std::exchange(is_killed, false)) s.crash_and_start();
  CHECK(s.queue("notes").dead == 1);
  CHECK(s.seen_by("ann").size() == 1);
  for (const std::string& who : numbered(20)) CHECK(s.seen_by(who).size() == 1);
}

TEST_CASE("a poison message is found although it waits behind a busy actor after each start") {
  site s;
  s.spec.inbox.attempt_timeout = 1s;
  bool is_killed = false;
  s.how.before = [&is_killed](account&, const std::string& text) {
    is_killed = is_killed || text == "poison";
    return text == "poison" ? retry_later("the process dies") : result<done>{done{}};
  };
  s.start();
  s.run.send(s.accounts, slow_note{"eve", "busy", 3'000});
  REQUIRE(s.in_turn("bob", [&](account& a) {
    deliver(a, s.accounts, slow_note{"eve", "poison", 10});
  }));
  int crashes = 0;
  for (const auto end = s.run.now() + 30s; s.run.now() < end; s.run.advance(1ms)) {
    if (!std::exchange(is_killed, false)) continue;
    ++crashes;
    s.crash_and_start();
    s.run.send(s.accounts, slow_note{"eve", "busy", 3'000});
  }
  CHECK(crashes <= 5);
  CHECK(s.queue("accounts.inbox").dead == 1);
}

TEST_CASE("failing reminders do not keep others out of an inbox with a small backlog limit") {
  site s;
  s.spec.inbox.capacity = 32;
  s.how.before = [](account&, const std::string& text) {
    return text == "fails" ? fail("no") : result<done>{done{}};
  };
  s.start();
  REQUIRE(s.in_turn("bob", [](account& a) {
    for (const std::string& name : numbered(40)) remind_after(a, name, 1s, note{"bob", "fails"});
  }));
  REQUIRE(s.in_turn("ann", [](account& a) { remind_after(a, "r", 5s, ring{"r"}); }));
  s.run.advance(6s);
  CHECK(s.seen_by("ann") == texts{"r"});
}
