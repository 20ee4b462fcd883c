// SPDX-License-Identifier: BSD-3-Clause
// What remains of a durable turn that returns an error.
#include "bank.hpp"

#include <coppice/runtime/durable/journal.hpp>
#include <coppice/runtime/durable/table.hpp>

using namespace bank;
using namespace coppice;

namespace {

struct balance {
  int cents = 0;
};
struct report {
  int cents = 0, price = 0, ticks = 0;
  std::size_t entries = 0;
  bool has_reminder = false;
};
/// Makes a change of every kind, and fails if the balance is then negative.
struct book {
  static constexpr std::string_view name = "test.book";
  std::string id = "a";
  int cents = 0;
  int committed_first = 0;  ///< is added and committed before the rest
  bool erases = false;
  bool asks_auditor = false;  ///< as `ask_auditor` does, with a later reply
  static constexpr auto key = &book::id;
  using reply = done;
};
struct book_once {
  std::string id = "a", request{};
  int cents = 0;
  static constexpr auto key = &book_once::id;
  static constexpr auto idempotency_key = &book_once::request;
  using reply = done;
};
/// Its reply adds 1 to the balance, in a continuation.
struct ask_auditor {
  std::string id = "a";
  static constexpr auto key = &ask_auditor::id;
  using reply = done;
};
struct get_report {
  std::string id = "a";
  static constexpr auto key = &get_report::id;
  using reply = report;
};
struct tick {};

constexpr journal<int> entries{.name = "entries"};
constexpr table<int, int> prices{.name = "prices"};

struct observations {
  int starts = 0, runs = 0;
  int closed_for = 0;  ///< so many runs return `retry_later`
  std::chrono::milliseconds takes{10};
  texts heard{};
  bool works = true;
};

class till : public durable<balance, book, book_once, ask_auditor, get_report, ring, tick> {
 public:
  static constexpr auto collections = std::tuple{entries, prices};
  till(observations* seen, ref<note> listener, keyed_ref<account> accounts)
      : seen_(*seen), listener_(std::move(listener)), accounts_(std::move(accounts)) {}

  void started() {
    ++seen_.starts;
    send_every(1s, tick{});
  }
  void on(const tick&) { ++ticks_; }
  void on(const ring&) {}
  task<result<done>> on(const book& b) {
    ++seen_.runs;
    balance& own = change();
    if (b.committed_first != 0) {
      own.cents += b.committed_first;
      auto committed = commit(*this);
      co_await committed;
    }
    own.cents += b.cents;
    const bool is_covered = own.cents >= 0;
    entries.append(*this, b.cents);
    prices.put(*this, 1, b.cents);
    const std::string text = std::to_string(b.cents);
    send(listener_, note{"b", text});
    deliver(*this, accounts_, note{"b", text});
    if (b.cents < 0) remind_after(*this, "overdraft", 1h, ring{});
    if (b.erases) erase();
    if (b.asks_auditor) audit(30);
    auto waited = pause(seen_.takes);
    co_await waited;
    if (seen_.closed_for-- > 0) co_return retry_later("the ledger is closed");
    if (!is_covered) co_return fail("not enough money");
    co_return done{};
  }
  result<done> on(const book_once& b) {
    ++seen_.runs;
    change().cents += b.cents;
    if (state().cents < 0) return fail("not enough money");
    return done{};
  }
  done on(const ask_auditor&) {
    audit(3);
    return {};
  }
  task<report> on(const get_report&) {
    auto reading = prices.get(*this, 1);
    const auto price = co_await reading;
    auto paging = entries.read(*this, {});
    const auto page = co_await paging;
    co_return report{state().cents, price.value_or(0), ticks_, page.entries.size(),
                     has_reminder(*this, "overdraft")};
  }

 private:
  void audit(int takes_ms) {
    ask(accounts_, slow_note{"auditor", "", takes_ms}, 1s).then([this](const result<done>&) {
      ++change().cents;
    });
  }

  observations& seen_;
  const ref<note> listener_;
  const keyed_ref<account> accounts_;
  int ticks_ = 0;
};

struct till_site : site {
  till_site() {
    more = [this](children& top) {
      const auto listener = top.add<recorder>("listener", &seen.heard, &seen.works);
      tills = top.keyed<till>("tills", &seen, listener, accounts);
      deposits = top.queue<book>("deposits", tills);
    };
    start();
  }
  report look() { return run.ask(tills, get_report{}).value(); }

  observations seen;
  keyed_ref<till> tills;
  ref<book> deposits;
};

}  // namespace

TEST_CASE("a turn that returns an error leaves no change, send, delivery, reminder or row") {
  till_site s;
  // The first turn is not committed yet when the second fails.
  s.store.outage(true);
  s.run.send(s.tills, book{.cents = 20});
  s.store.outage(false);
  SUBCASE("as a request") {
    CHECK(mentions(s.run.ask(s.tills, book{.cents = -30}), "not enough money"));
  }
  SUBCASE("as a one-way message") { s.run.send(s.tills, book{.cents = -30}); }
  SUBCASE("after an erase") { CHECK_FALSE(s.run.ask(s.tills, book{.cents = -30, .erases = true})); }
  s.run.advance(5s);
  CHECK(s.seen.starts == 1);
  CHECK(s.seen.runs == 2);
  CHECK(s.look().ticks >= 4);
  for (int process = 0; process < 2; ++process, s.crash_and_start()) {
    const report found = s.look();
    CHECK(found.cents == 20);
    CHECK(found.price == 20);
    CHECK(found.entries == 1);
    CHECK_FALSE(found.has_reminder);
    CHECK(s.seen.heard == texts{"20"});
    CHECK(s.seen_by("b") == texts{"20"});
  }
}

TEST_CASE("a failed first turn leaves no record") {
  till_site s;
  CHECK_FALSE(s.run.ask(s.tills, book{.cents = -30}));
  s.run.advance(1s);
  CHECK(s.rows("s/tills") == 0);
}

TEST_CASE("a queued deposit that returns retry_later five times is added once") {
  till_site s;
  s.seen.closed_for = 5;
  REQUIRE(s.run.ask(s.deposits, book{.cents = 100}));
  s.run.advance(10min);
  CHECK(s.seen.runs == 6);
  CHECK(s.look().cents == 100);
}

TEST_CASE(
    "an error keeps what the turn has committed, and drops what its reference changed later") {
  till_site s;
  CHECK_FALSE(s.run.ask(s.tills, book{.cents = -30, .committed_first = 1}));
  CHECK(s.look().cents == 1);
  s.crash_and_start();
  CHECK(s.look().cents == 1);
}

TEST_CASE("a refusal under a declared key is stored without its turn's changes") {
  till_site s;
  CHECK_FALSE(s.run.ask(s.tills, book_once{.request = "first", .cents = -30}));
  REQUIRE(s.run.ask(s.tills, book_once{.request = "second", .cents = 50}));
  s.crash_and_start();
  CHECK(mentions(s.run.ask(s.tills, book_once{.request = "first", .cents = -30}), "not enough"));
  CHECK(s.seen.runs == 2);
  CHECK(s.look().cents == 50);
}

TEST_CASE("a continuation keeps its change if another message's turn fails meanwhile") {
  till_site s;
  REQUIRE(s.seen_by("auditor").empty());
  s.run.send(s.tills, ask_auditor{});
  for (int i = 0; i < 3; ++i) s.run.send(s.tills, book{.cents = -30});
  s.run.advance(1s);
  CHECK(s.look().cents == 1);
}

TEST_CASE("a continuation that waits for another message's turn runs before the actor stops") {
  till_site s;
  REQUIRE(s.seen_by("auditor").empty());
  REQUIRE(s.run.ask(s.tills, ask_auditor{}));
  s.seen.takes = 500ms;
  s.run.send(s.tills, book{.cents = -30});
  s.run.advance(300ms);
  s.stop();
  s.start();
  CHECK(s.look().cents == 1);
}

TEST_CASE("the continuations of a turn that is rolled back do not run") {
  till_site s;
  s.seen.closed_for = 5;
  REQUIRE(s.run.ask(s.deposits, book{.cents = 100, .asks_auditor = true}));
  s.run.advance(10min);
  CHECK(s.look().cents == 101);
  CHECK(s.seen_by("auditor").size() == 1);
}
