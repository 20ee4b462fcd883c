// SPDX-License-Identifier: BSD-3-Clause
#include "bank.hpp"

#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/single/singleton.hpp>

using namespace bank;
using namespace coppice;

namespace {

/// Whether a message in an outbox row is also in a row of the queue.
bool holds_twice(const store::table& records, std::string_view outbox, std::string_view queue) {
  for (const auto& [key, row] : records.all()) {
    detail::outbox_row stored;
    if (!key.starts_with(outbox) || !detail::read_value(row.value, stored)) continue;
    for (const auto& [other, block] : records.all())
      if (other.starts_with(queue) &&
          block.value.find(stored.messages.at(0).body) != std::string::npos)
        return true;
  }
  return false;
}

}  // namespace

TEST_CASE("a message arrives once and in order, wherever the process is killed") {
  for (int kill_after = 0; kill_after < 40; ++kill_after) {
    CAPTURE(kill_after);
    site s{{.seed = static_cast<std::uint64_t>(kill_after),
            .max_latency = 2ms,
            .lose_one_reply_in = 7}};
    s.start();
    REQUIRE(s.tell("ann", "bob", {"1", "2"}));
    REQUIRE(s.tell("ann", "bob", {"3"}));
    s.run.advance(std::chrono::milliseconds{kill_after});
    s.crash_and_start();
    s.run.advance(2s);
    CHECK(s.seen_by("bob") == texts{"1", "2", "3"});
    CHECK(s.rows("o/") == 0);
  }
}

TEST_CASE("a turn that throws delivers nothing, except what it has saved") {
  site s;
  s.start();
  const std::size_t first = s.add_script([&](account& a) {
    deliver(a, s.accounts, note{"bob", "saved"});
  });
  const std::size_t second = s.add_script([&](account& a) {
    deliver(a, s.accounts, note{"bob", "lost"});
    throw std::runtime_error{"no"};
  });
  CHECK(s.run.ask(s.accounts, act{"ann", first, second}).error().code() == errc::crashed);
  s.run.advance(2s);
  CHECK(s.seen_by("bob") == texts{"saved"});
}

TEST_CASE("a sender that erases itself keeps the order, even if the clock is set back") {
  site s;
  texts got;
  const bool works = true;
  ref<note> queue;
  s.more = [&](children& top) { queue = top.queue("notes", ref<note>{}); };  // nothing adopts
  s.start();
  for (const std::string& text : numbered(5)) {
    REQUIRE(s.in_turn("ann", [&, text](account& a) {
      a.erase();
      deliver(a, queue, note{"bob", text});
    }));
    s.run.wall_time(s.run.wall_time() - 1h);
    s.crash_and_start();
  }
  CHECK(s.rows("o/notes/") == 5);
  s.more = [&](children& top) { top.queue("notes", top.add<recorder>("recorder", &got, &works)); };
  s.crash_and_start();
  CHECK(s.until([&] { return got == numbered(5); }));
}

TEST_CASE("delivering creates no state") {
  site s;
  s.start();
  REQUIRE(s.tell("ann", "bob", {"1"}));
  s.run.advance(1s);
  REQUIRE(s.in_turn("bob", [](account& a) { a.erase(); }));
  for (const char* const record : {"s/accounts/ann", "s/accounts/bob"})
    CHECK(s.store.records().all().at(record).value.front() == store::tombstone_format);
}

TEST_CASE("a commit is repeated if the actor's tombstone has expired meanwhile") {
  site s;
  s.start();
  REQUIRE(s.tell("ann", "bob", {"1"}));
  store::table& all = s.store.records();
  all.write({"s/accounts/ann", all.read({"s/accounts/ann"}).version, {}});
  s.run.advance(10ms);
  REQUIRE(s.tell("ann", "bob", {"2"}));
  s.run.advance(1s);
  CHECK(s.seen_by("bob") == texts{"1", "2"});
}

TEST_CASE("a message that keeps failing becomes a dead letter, and blocks only its own sender") {
  site s;
  s.spec.inbox.retry = {10s, 10s, 3};
  bool is_fixed = false, throws = false;
  SUBCASE("by returning an error") {}
  SUBCASE("by throwing") { throws = true; }
  s.how.before = [&](account&, const std::string& text) -> result<done> {
    if (is_fixed || !text.starts_with("poison")) return done{};
    if (throws) throw std::runtime_error{"it is poison"};
    return fail("it is poison");
  };
  s.start();
  for (const std::string& sender : numbered(30)) REQUIRE(s.tell(sender, "bob", {"poison", "next"}));
  REQUIRE(s.tell("cy", "bob", {"other"}));
  REQUIRE(s.in_turn("bob", [](account& a) { remind_after(a, "r", 10ms, ring{"reminder"}); }));
  s.run.advance(1s);
  CHECK(s.seen_by("bob") == texts{"other", "reminder"});
  CHECK(s.queue("accounts.inbox").aside == 30);

  s.run.advance(30s);
  const auto dead = s.queue("accounts.inbox", site::verb::letters);
  CHECK(dead.lanes == detail::queue_lanes);
  REQUIRE(dead.letters.size() == 30);
  CHECK(dead.letters[0].causes.back().why.find("it is poison") != std::string::npos);
  const std::string shown =
      s.queue("accounts.inbox", site::verb::letter, dead.letters[0].number).letters.at(0).event;
  CHECK(shown.find(R"("event":"test.note")") != std::string::npos);
  CHECK(s.seen_by("bob").size() == 32);

  is_fixed = true;
  CHECK(s.queue("accounts.inbox", site::verb::retry).changed == 30);
  s.run.advance(2s);
  const texts all = s.seen_by("bob");
  CHECK(std::count(all.begin(), all.end(), "poison") == 30);
}

TEST_CASE("a blocked sender that keeps sending does not stop the others") {
  site s{{}};
  s.spec.inbox.retry = {1h, 1h, 3};
  s.how.before = [](account& a, const std::string& text) -> result<done> {
    if (text == "poison") return fail("no");
    a.erase();  // keeps the record small
    return done{};
  };
  s.start();
  const auto partition_of = [](const std::string& key) { return detail::route_hash(key) % 7; };
  std::string other = "x";
  while (partition_of(other) != partition_of("bob")) other += 'x';
  constexpr int rounds = 2'500;
  for (int i = 0; i < rounds; ++i) {
    REQUIRE(s.tell("ann", "bob", {"poison"}));
    REQUIRE(s.tell("cy", i % 2 ? "bob" : other, {"fine"}));
    s.how.scripts.clear();
  }
  const auto report = s.queue("accounts.inbox");
  CHECK(report.handled == rounds);
  CHECK(report.aside == 1);
  CHECK(s.store.records().all().at("s/accounts/bob").value.size() < 400);
}

TEST_CASE("a slow receiver with many senders leaves permits for other receivers") {
  site s;
  s.spec.inbox.max_in_flight = 8;
  s.start();
  for (const std::string& sender : numbered(20))
    REQUIRE(s.in_turn(sender, [&, sender](account& a) {
      deliver(a, s.accounts, slow_note{"slow", sender, 10'000});
    }));
  for (const std::string& receiver : numbered(20, "r")) REQUIRE(s.tell("ann", receiver, {"quick"}));
  s.run.advance(1s);
  CHECK(s.queue("accounts.inbox").handled == 20);
  s.run.advance(210s);
  CHECK(s.seen_by("slow") == numbered(20));
}

TEST_CASE("a handler that outlasts its attempt is applied once") {
  site s;
  s.spec.inbox.attempt_timeout = 100ms;
  s.start();
  REQUIRE(s.in_turn("ann", [&](account& a) {
    deliver(a, s.accounts, slow_note{"bob", "slow", 500});
    deliver(a, s.accounts, note{"bob", "next"});
  }));
  s.run.advance(10s);
  CHECK(s.seen_by("bob") == texts{"slow", "next"});
  CHECK(s.queue("accounts.inbox").dead == 0);
}

TEST_CASE("a full backlog refuses the sender's turn, and accepts it again later") {
  site s;
  s.spec.inbox.capacity = 32;
  s.start();
  REQUIRE(s.tell("ann", "bob", {"first"}));
  s.run.advance(1s);
  s.queue("accounts.inbox", site::verb::pause);
  const std::size_t pay = s.add_script([&](account& a) {
    a.change().seen.emplace_back("paid");
    deliver(a, s.accounts, note{"bob", "credit"});
  });
  const std::size_t nothing = s.add_script([](account&) {});
  std::size_t accepted = 0;
  for (int i = 0; i < 100; ++i) {
    const auto outcome =
        s.run.ask(s.accounts, act{"ann", pay, i % 2 ? std::optional{nothing} : std::nullopt});
    accepted += outcome.has_value();
    if (outcome) continue;
    CHECK(outcome.error().code() == errc::limit);
    CHECK(outcome.error().not_executed());
  }
  CHECK(accepted >= 30);
  CHECK(accepted <= 36);
  CHECK(s.seen_by("ann").size() == accepted);
  CHECK(metrics::value(s.run.system(), "coppice_outbox_refused_total",
                       {{"receiver", "accounts"}}) == 100 - accepted);

  s.queue("accounts.inbox", site::verb::resume);
  s.run.advance(2s);
  CHECK(s.seen_by("bob").size() == 1 + accepted);
  CHECK(s.run.ask(s.accounts, act{"ann", pay}));
}

TEST_CASE("a group that delivers to itself works off a full backlog") {
  site s;
  s.spec.inbox.capacity = 32;
  s.how.before = [](account& a, const std::string& text) -> result<done> {
    if (text == "forward") deliver(a, own_group<note>(a), note{"cy", "arrived"});
    return done{};
  };
  s.start();
  REQUIRE(s.tell("ann", "bob", texts(100, "forward")));
  s.run.advance(10s);
  CHECK(s.seen_by("cy") == texts(100, "arrived"));
}

TEST_CASE("rows that do not fit into a queue are taken as soon as there is room") {
  site s;
  texts got;
  const bool works = true;
  ref<note> queue;
  s.more = [&](children& top) {
    queue = top.queue({.id = "notes", .capacity = 32}, top.add<recorder>("recorder", &got, &works));
  };
  s.start();
  s.run.advance(3s);
  REQUIRE(s.in_turn("ann", [&](account& a) {
    for (const std::string& text : numbered(400)) deliver(a, queue, note{text, text});
  }));
  s.run.advance(10s);
  CHECK(got.size() == 400);
}

TEST_CASE("a message that waited for room is retried soon after there is some") {
  site s;
  ref<note> queue;
  texts got;
  const bool works = true;
  s.more = [&](children& top) {
    queue = top.queue({.id = "notes", .capacity = 32}, top.add<recorder>("recorder", &got, &works));
  };
  s.how.before = [&](account& a, const std::string& text) -> result<done> {
    deliver(a, queue, note{"x", text});
    return done{};
  };
  s.start();
  s.run.advance(3s);
  s.queue("notes", site::verb::pause);
  REQUIRE(s.tell("ann", "bob", numbered(100)));
  s.run.advance(20min);
  CHECK(s.seen_by("bob").size() < 70);
  s.queue("notes", site::verb::resume);
  s.run.advance(5s);
  CHECK(got == numbered(100));
  CHECK(s.logged("a backlog is full") == 1);
  CHECK(s.logged("less than half full again") == 1);
  CHECK(s.queue("accounts.inbox").dead == 0);
}

TEST_CASE("a message is adopted once while an operator lists dead letters and the process dies") {
  for (std::uint64_t seed = 0; seed < 60; ++seed) {
    CAPTURE(seed);
    site s{{.seed = seed, .max_latency = 1ms}};
    s.start();
    REQUIRE(s.tell("ann", "bob", {"0"}));
    s.run.advance(300ms);
    const auto inbox = detail_ref::make<ref<detail::queue_call>>(
        detail::queue_registry::of(detail::core_of(s.run.system())).find("accounts.inbox").get());
    const auto partition = static_cast<std::uint32_t>(1 + detail::route_hash("bob") % 7);
    for (std::uint64_t i = 1; i < 8; ++i) {
      if (seed >> (i % 6) & 1)
        s.run.send(inbox, detail::queue_call{partition, site::verb::letters});
      REQUIRE(s.tell("ann", "bob", {std::to_string(i)}));
      s.run.send(inbox, detail::queue_call{partition, site::verb::letters});
      // No commit may hold a message both in a row and in a block.
      for (int ms = 0; ms < 4; ++ms) {
        s.run.advance(1ms);
        CHECK(!holds_twice(s.store.records(), "o/accounts/", "q/accounts.inbox/"));
      }
    }
    s.crash_and_start();
    s.run.advance(2s);
    CHECK(s.seen_by("bob") == numbered(8));
  }
}

TEST_CASE("a clock that jumps ahead neither expires a queued message nor hastens its retries") {
  site s;
  ref<note> queue;
  s.more = [&](children& top) {
    queue = top.queue<note>({.id = "notes", .retry = {10s, 10s, 20}}, s.accounts);
  };
  int runs = 0;
  s.how.before = [&runs](account&, const std::string&) {
    return ++runs < 4 ? fail("no") : result<done>{done{}};
  };
  s.start();
  REQUIRE(s.run.ask(queue, note{"ann", "1"}));
  s.run.wall_time(s.run.wall_time() + 24h * 30);
  s.run.advance(12s);
  CHECK(runs < 4);
  s.run.advance(30s);
  CHECK(s.seen_by("ann") == texts{"1"});
}

TEST_CASE("messages that are sent after the store has gone back in time are no duplicates") {
  site s;
  s.start();
  REQUIRE(s.tell("bob", "ann", {"kept"}));
  s.run.advance(1s);
  store::table earlier = s.store.records();
  REQUIRE(s.tell("bob", "ann", texts(20, "lost")));
  REQUIRE(s.in_turn("bob", [&](account& a) {
    deliver(a, s.accounts, slow_note{"ann", "late", 2'000});
  }));
  s.run.advance(1s);
  earlier.opened_after(s.store.records());
  s.store.records() = earlier;
  s.run.advance(70s);
  const std::size_t before = s.seen_by("ann").size();
  REQUIRE(s.tell("cy", "ann", numbered(10)));
  s.run.advance(10s);
  CHECK(s.seen_by("ann").size() == before + 10);
}

TEST_CASE("a queue refuses a partition that it does not have") {
  site s;
  ref<note> queue;
  s.more = [&](children& top) { queue = top.queue("notes", ref<note>{s.accounts}); };
  s.start();
  const auto partitions = detail_ref::make<ref<detail::adopt_rows>>(detail_ref::get(queue));
  CHECK(s.run.ask(partitions, detail::adopt_rows{31}));
  CHECK(s.run.ask(partitions, detail::adopt_rows{259}).error().code() == errc::invalid);
}

TEST_CASE("a singleton, a queue, another group and a probe are receivers") {
  site s;
  testing::probe<note> probe{s.run.system()};
  texts queued;
  const bool works = true;
  singleton_ref<account> one;
  keyed_ref<account> others;
  s.more = [&](children& top) {
    one = top.singleton<account>("one", &s.how);
    others = top.keyed<account>("others", &s.how);
    top.queue("notes", top.add<recorder>("recorder", &queued, &works));
  };
  s.start();
  REQUIRE(s.in_turn("ann", [&](account& a) {
    for (const std::string& text : numbered(20)) {
      deliver(a, one, note{text, text});
      for (const char* const id : {"others", "notes"})
        deliver(a, find_group<note>(a, id), note{"bob", text});
    }
    deliver(a, probe.address(), note{"bob", "probed"});
  }));
  CHECK(probe.next<note>().value_or(note{}).text == "probed");
  s.run.advance(20ms);
  s.crash_and_start();
  s.run.advance(2s);
  CHECK(s.run.ask(one, get_history{"any"}).value().seen == numbered(20));
  CHECK(s.run.ask(others, get_history{"bob"}).value().seen == numbered(20));
  queued.erase(std::unique(queued.begin(), queued.end()), queued.end());
  CHECK(queued == numbered(20));
}

TEST_CASE("a mistake in a delivery is an error that says what to do") {
  site s;
  texts unused;
  const bool works = true;
  ref<note> plain;
  s.more = [&](children& top) { plain = top.add<recorder>("plain", &unused, &works); };
  s.start();
  CHECK(mentions(s.in_turn("a",
                           [&](account& a) {
                             deliver(a, plain, note{"x", "y"});
                           }),
                 "put a queue in front"));
  CHECK(mentions(s.in_turn("b",
                           [&](account& a) {
                             deliver(a, ref<note>{}, note{"x", "y"});
                           }),
                 "the ref is empty"));
  CHECK(mentions(s.in_turn("c", [](account& a) { find_group<note>(a, "nobody"); }),
                 "with the id 'nobody'"));
  CHECK(mentions(s.in_turn("d", [](account& a) { find_group<ring>(a, "accounts"); }),
                 "does not accept"));
  // Bad input neither crashes the sender nor commits half of its turn.
  for (int i = 0; i < 20; ++i)
    CHECK(mentions(s.tell("e", "", {"no key"}), "must have 1 to 256 bytes"));
  CHECK(mentions(s.tell("e", "bob", {"small", std::string(600'000, 'x')}), "the event has"));
  CHECK(mentions(s.tell("e", "bob", texts(20, std::string(500'000, 'x'))), "at most 8 MiB"));
  s.run.advance(1s);
  CHECK(s.seen_by("bob").empty());
}

TEST_CASE("large messages of one turn arrive in order") {
  site s;
  texts got, sent;
  const bool works = true;
  ref<note> queue;
  s.more = [&](children& top) {
    queue = top.queue("notes", top.add<recorder>("recorder", &got, &works));
  };
  s.start();
  for (char c = 'a'; c < 'm'; ++c) sent.emplace_back(400'000, c);
  REQUIRE(s.in_turn("ann", [&](account& a) {
    for (const std::string& text : sent) deliver(a, queue, note{"bob", text});
  }));
  s.run.advance(1s);
  CHECK((got == sent));
}

TEST_CASE("send to a durable receiver logs one hint for each group") {
  site s;
  testing::probe<note> probe{s.run.system()};
  s.start();
  REQUIRE(s.in_turn("ann", [&](account& a) { a.send(probe.address(), note{"x", "y"}); }));
  CHECK(s.logged("use `deliver`") == 0);
  for (const char* const sender : {"ann", "ann", "cy"})
    REQUIRE(s.in_turn(sender, [&](account& a) { a.send(s.accounts, note{"bob", "sent"}); }));
  CHECK(s.seen_by("bob").size() == 3);
  CHECK(s.logged("use `deliver`") == 1);
}

TEST_CASE("a group that uses none of this gets no inbox") {
  site s;
  s.start();
  REQUIRE(s.run.ask(s.accounts, note{"bob", "asked"}));
  s.run.advance(1h);
  CHECK(s.run.ask(s.tree->root(), count_children{})->specs == 1);
  CHECK(s.rows("") - s.rows("k/") == 1);
}

TEST_CASE("messages arrive after a graceful stop, an outage, and a restart of the supervisor") {
  site s;
  ref<note> inner;
  s.more = [&](children& top) {
    inner = top.subtree(
        "part", [&](children& part) -> ref<note> { return part.keyed<account>("inner", &s.how); });
  };
  s.start();
  const auto tell = [&](const std::string& text) {
    REQUIRE(s.in_turn("ann", [&, text](account& a) { deliver(a, inner, note{"bob", text}); }));
  };
  const auto seen = [&] {
    return s.run.ask(detail_ref::make<ref<get_history>>(detail_ref::get(inner)), get_history{"bob"})
        .value()
        .seen;
  };
  tell("0");
  s.stop();
  s.start();
  tell("1");
  s.store.outage(true);
  s.run.advance(3min);
  s.store.outage(false);
  s.run.advance(3s);
  CHECK(seen() == numbered(2));
  REQUIRE(s.run.ask(s.tree->root(), terminate_child{"part"}));
  tell("2");
  s.run.advance(5s);
  REQUIRE(s.run.ask(s.tree->root(), restart_child{"part"}));
  s.run.advance(3s);
  CHECK(seen() == numbered(3));
}

TEST_CASE("a damaged outbox row becomes a dead letter") {
  site s;
  s.store.records().write({"o/accounts/01/0000000000000001/000001/accounts/ann", 0, "\xc1"});
  s.start();
  s.run.advance(1s);
  CHECK(s.queue("accounts.inbox").dead == 1);
  CHECK(s.rows("o/") == 0);
}

namespace {

/// Lets deliveries from `senders` collect in the mailbox of the account `hot`, which is busy for
/// less than another 500 ms.
void queue_up_deliveries(site& s, int senders) {
  s.how.before = [](account&, const std::string& text) -> result<done> {
    if (text == "changes nothing") return fail("no");
    return done{};
  };
  s.start();
  REQUIRE(s.run.ask(s.accounts, note{"hot", "first"}));
  s.run.advance(1s);
  s.run.send(s.accounts, slow_note{"hot", "changes nothing", 1'000});
  for (const std::string& sender : numbered(senders, "from-"))
    REQUIRE(s.tell(sender, "hot", {sender}));
  s.run.advance(500ms);
}

bool has_stored(site& s, const char* text) {
  return s.store.records().all().at("s/accounts/hot").value.find(text) != std::string::npos;
}

}  // namespace

TEST_CASE(
    "a batch of deliveries shares a commit, which a slow handler behind it does not hold up") {
  for (std::uint64_t seed = 0; seed < 5; ++seed) {
    site s{{.seed = seed, .max_latency = 2ms}};
    queue_up_deliveries(s, 20);
    s.run.send(s.accounts, slow_note{"hot", "behind", 5'000});
    for (int ms = 0; ms < 600 && !has_stored(s, "from-"); ++ms) s.run.advance(1ms);
    CHECK(has_stored(s, "from-19"));
  }
}

TEST_CASE("a delivery is committed although each turn behind it fails") {
  site s;
  queue_up_deliveries(s, 1);
  int executions = 0;
  s.how.before = [&executions](account&, const std::string& text) -> result<done> {
    if (text == "changes nothing") return fail("no");
    ++executions;
    return done{};
  };
  const std::size_t refused = s.add_script([&s](account& self) {
    deliver(self, s.accounts, note{"", "has no key"});
  });
  for (int i = 0; i < 20; ++i) s.run.begin_ask(s.accounts, act{"hot", refused});
  REQUIRE(s.until([&s] { return has_stored(s, "from-0"); }));
  CHECK(executions <= 2);
}
