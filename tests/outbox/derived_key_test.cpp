// SPDX-License-Identifier: BSD-3-Clause
// The idempotency keys that travel beside an event: derived ones, and the HTTP header.
#include "bank.hpp"
#include "golden_rows.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/http/routes.hpp>

using namespace bank;
using namespace coppice;

namespace {

struct balance {
  int cents = 0;
};
struct charge {
  static constexpr std::string_view name = "test.charge";
  std::string id = "a";
  int cents = 0;
  std::int64_t at = 0;
  static constexpr auto key = &charge::id;
  using reply = balance;
};
struct queued_charge {
  static constexpr std::string_view name = "test.queued_charge";
  std::string id = "a";
  int cents = 0;
  static constexpr auto key = &queued_charge::id;
  using reply = done;
};
struct price {
  std::function<int()> get{};
};
/// Neither it nor its reply can be stored.
struct local_charge {
  std::string id = "a";
  price cents{};
  static constexpr auto key = &local_charge::id;
  using reply = price;
};
struct look {
  static constexpr std::string_view name = "test.look";
  std::string id = "a";
  static constexpr auto key = &look::id;
  using reply = balance;
};

class purse : public durable<balance, charge, queued_charge, local_charge, look> {
 public:
  result<balance> on(const charge& c) {
    change().cents -= c.cents;
    if (state().cents < 0) return fail("not enough money");
    return state();
  }
  done on(const queued_charge& c) { return change().cents -= c.cents, done{}; }
  price on(const local_charge& c) { return change().cents -= c.cents.get(), c.cents; }
  balance on(const look&) { return state(); }
};

struct place {
  static constexpr std::string_view name = "test.place";
  std::string id = "o", request{};
  static constexpr auto key = &place::id;
  static constexpr auto idempotency_key = &place::request;
  using reply = done;
};
class order;
using steps = std::function<task<result<done>>(order&)>;

class order : public durable<balance, place> {
 public:
  explicit order(const steps* what) : what_(*what) {}
  using durable::ask, durable::change, durable::state;
  task<result<done>> on(const place&) { return what_(*this); }

 private:
  const steps& what_;
};

/// Charges 10 in a continuation from `started()`, while its first handler is waiting to do the
/// same.
class early_order : public durable<balance, place> {
 public:
  explicit early_order(keyed_ref<purse> purses) : purses_(std::move(purses)) {}
  void started() {
    ask(purses_, look{}, 5s).then([this](const result<balance>&) {
      ask(purses_, charge{.cents = 10}, 5s).then([](const result<balance>&) {});
    });
  }
  task<done> on(const place&) {
    auto waiting = pause(100ms);
    co_await waiting;
    auto asked = ask(purses_, charge{.cents = 10}, 5s);
    const auto charged = co_await asked;
    CHECK(charged);
    co_return done{};
  }

 private:
  const keyed_ref<purse> purses_;
};

class clerk : public actor<charge, queued_charge> {
 public:
  explicit clerk(keyed_ref<purse> purses) : purses_(std::move(purses)) {}
  void on(const charge& c, reply_slot<balance> slot) {
    delegate(*this, purses_, c, std::move(slot));
  }
  void on(const queued_charge& c, reply_slot<done> slot) {
    delegate(*this, purses_, c, std::move(slot));
  }

 private:
  const keyed_ref<purse> purses_;
};

struct shop_site : site {
  explicit shop_site(std::chrono::milliseconds ttl_of_orders = 24h) {
    more = [this, ttl_of_orders](children& top) {
      purses = top.keyed<purse>("purses");
      const auto desk = top.add<clerk>("clerk", purses);
      ways = {purses, desk, top.guard("guard", ref<charge>{desk})};
      charges = top.queue<queued_charge>("charges", desk);
      orders = top.keyed<order>({.id = "orders", .idempotency_ttl = ttl_of_orders}, &what);
      queue = top.queue<place>("placed", orders);
      early_orders = top.queue<place>("placed_early", top.keyed<early_order>("early", purses));
      http::routes routes;
      routes.post<charge>("/purses/{id}", purses);
      api = top.add<http::router>("api", routes);
    };
    start();
    REQUIRE(run.ask(purses, charge{.cents = -100}));
  }
  int cents() { return run.ask(purses, look{}).value().cents; }
  void enqueue() {
    REQUIRE(run.ask(queue, place{}));
    run.advance(1min);
  }
  /// The order's reply: an error in its first `failures` runs.
  result<done> outcome() {
    if (++runs <= failures) return retry_later("the warehouse is closed");
    return done{};
  }
  unsigned post(const std::string& key, int amount) {
    const http::request asked{.method = "POST",
                              .path = "/purses/a",
                              .body = R"({"at":0,"cents":)" + std::to_string(amount) + "}",
                              .headers = {{"idempotency-key", key}}};
    return run.ask(api, asked).value().status;
  }

  steps what;
  int runs = 0, failures = 2;
  keyed_ref<purse> purses;
  std::vector<ref<charge>> ways;
  ref<queued_charge> charges;
  keyed_ref<order> orders;
  ref<place> early_orders;
  ref<place> queue;
  ref<http::request> api;
};

/// Charges 10, `count` times.
task<result<done>> charge_order(order* self, shop_site* s, ref<charge> to, int count = 1) {
  for (int i = 0; i < count; ++i) {
    auto asked = self->ask(to, charge{.cents = 10}, 5s);
    const auto charged = co_await asked;
    if (!charged) co_return charged.error();
  }
  co_return s->outcome();
}

task<result<done>> charge_around_commit(order* self, shop_site* s) {
  for (int step = self->state().cents; step < 2; ++step) {
    auto asked = self->ask(s->purses, charge{.cents = 10}, 5s);
    const auto charged = co_await asked;
    self->change().cents = step + 1;
    if (!charged || step == 1) break;
    auto committed = commit(*self);
    co_await committed;
  }
  co_return s->outcome();
}

/// Fills the purse if the charge is refused, and charges again.
task<result<done>> charge_with_retry(order* self, shop_site* s) {
  for (int attempt = 0; attempt < 2; ++attempt) {
    auto asked = self->ask(s->purses, charge{.cents = 150}, 5s);
    const auto charged = co_await asked;
    if (charged) break;
    auto filling = self->ask(s->purses, queued_charge{.cents = -300}, 5s);
    const auto filled = co_await filling;
    REQUIRE(filled);
  }
  co_return s->outcome();
}

task<result<done>> refuse_after_commit(order* self, shop_site* s) {
  auto asked = self->ask(s->purses, look{}, 5s);
  const auto found = co_await asked;
  self->change() = found.value();
  auto committed = commit(*self);
  co_await committed;
  co_return fail("the order is refused");
}

task<result<done>> charge_with_time(order* self, shop_site* s, std::optional<error>* refusal) {
  const std::int64_t now = wall_time(*self).time_since_epoch() / 1ms;
  auto asked = self->ask(s->purses, charge{.cents = 10, .at = now}, 5s);
  const auto charged = co_await asked;
  if (!charged) *refusal = charged.error();
  auto looking = self->ask(s->purses, look{}, 5s);
  const auto found = co_await looking;
  self->change() = found.value();
  co_return s->outcome();
}

task<result<done>> charge_locally(order* self, shop_site* s, std::vector<errc>* codes) {
  auto asked = self->ask(s->purses, local_charge{.cents = {[] { return 10; }}}, 5s);
  const auto charged = co_await asked;
  codes->push_back(charged ? errc{} : charged.error().code());
  co_return s->outcome();
}

}  // namespace

TEST_CASE("each request of a repeated turn is applied once: directly, delegated or guarded") {
  for (std::size_t way = 0; way < 3; ++way) {
    shop_site s;
    s.what = [&](order& self) { return charge_order(&self, &s, s.ways[way], 2); };
    s.enqueue();
    CHECK(s.runs == 3);
    CHECK(s.cents() == 80);
    s.enqueue();
    CHECK(s.cents() == 60);
  }
}

TEST_CASE("a caller's retry under its idempotency key repeats no request, also after a crash") {
  shop_site s{1min};
  s.what = [&](order& self) { return charge_order(&self, &s, s.purses); };
  for (int i = 0; i < 3; ++i, s.crash_and_start())
    CHECK(s.run.ask(s.orders, place{.request = "first"}).has_value() == (i == 2));
  CHECK(s.cents() == 90);
  // The purses keep their keys for a day, but the order's key has expired.
  s.run.advance(2min);
  REQUIRE(s.run.ask(s.orders, place{.request = "first"}));
  CHECK(s.cents() == 80);
}

TEST_CASE("a request that is replayed after another process's write repeats no request") {
  shop_site s;
  s.failures = 0;
  s.what = [&](order& self) {
    ++self.change().cents;
    if (s.runs == 1) {
      store::table& rows = s.store.records();
      const auto stored = rows.read({"s/orders/o"});
      REQUIRE(stored.version != 0);
      rows.write({"s/orders/o", stored.version, stored.value});
    }
    return charge_order(&self, &s, s.purses);
  };
  for (int i = 0; i < 2; ++i) REQUIRE(s.run.ask(s.orders, place{}));
  CHECK(s.runs == 3);
  CHECK(s.cents() == 80);
}

TEST_CASE("a continuation from `started()` does not take the keys of a message's turn") {
  shop_site s;
  REQUIRE(s.run.ask(s.early_orders, place{}));
  s.run.advance(1s);
  CHECK(s.cents() == 80);
}

TEST_CASE("a charge before a commit and an equal one after it are both applied once") {
  shop_site s;
  s.what = [&](order& self) { return charge_around_commit(&self, &s); };
  for (int i = 0; i < 3; ++i, s.crash_and_start())
    CHECK(s.run.ask(s.orders, place{.request = "first"}).has_value() == (i == 2));
  CHECK(s.cents() == 80);
}

TEST_CASE("a turn that an earlier build has begun derives the same keys, from its stored counts") {
  shop_site s;
  s.what = [&](order& self) { return charge_around_commit(&self, &s); };
  if (golden_rows::is_regenerating()) {
    REQUIRE_FALSE(s.run.ask(s.orders, place{.request = "first"}));
    golden_rows::save(s.store.records(), "derived-key-rows.txt", {"i/", "s/orders/", "s/purses/"});
  }
  s.stop();
  golden_rows::load(s.store.records(), "derived-key-rows.txt");
  s.start();
  s.failures = 0;
  CHECK(s.cents() == 80);
  CHECK(s.run.ask(s.orders, place{.request = "first"}));
  CHECK(s.cents() == 80);
}

TEST_CASE("a handler's own retry of a refused request is the same request in a later run") {
  shop_site s;
  s.what = [&](order& self) { return charge_with_retry(&self, &s); };
  s.enqueue();
  CHECK(s.runs == 3);
  CHECK(s.cents() == 250);
}

TEST_CASE("a turn whose error is stored leaves no counts in the record") {
  shop_site s;
  s.what = [&](order& self) { return refuse_after_commit(&self, &s); };
  for (const std::string& key : numbered(50))
    REQUIRE_FALSE(s.run.ask(s.orders, place{.request = key}));
  detail::dedup_table table;
  REQUIRE(parse_record(s.store.records().all().at("s/orders/o").value, table));
  CHECK(table.requests.empty());
}

TEST_CASE("a queued order succeeds once its account is filled, and a read stores no reply") {
  shop_site s;
  s.failures = 0;
  s.what = [&](order& self) { return charge_order(&self, &s, s.purses); };
  REQUIRE(s.run.ask(s.purses, charge{.cents = 95}));
  REQUIRE(s.run.ask(s.queue, place{}));
  s.run.advance(2s);
  CHECK(s.runs == 0);
  CHECK(s.replies() == 0);
  REQUIRE(s.run.ask(s.purses, charge{.cents = -20}));
  s.run.advance(1min);
  CHECK(s.runs == 1);
  CHECK(s.cents() == 15);
  CHECK(s.replies() == 1);
  s.run.advance(25h);
  CHECK(s.replies() + s.rows("x/") == 0);
}

TEST_CASE("a repeat with another time fails, and its error shows what was applied") {
  shop_site s;
  std::optional<error> refusal;
  s.what = [&](order& self) { return charge_with_time(&self, &s, &refusal); };
  s.enqueue();
  CHECK(s.cents() == 90);
  CHECK(s.replies() == 1);
  REQUIRE(refusal);
  CHECK(is_changed_repeat(*refusal));
  CAPTURE(refusal->message());
  CHECK(mentions(*refusal, "'test.charge' differs from the one that is already applied"));
  CHECK(mentions(*refusal, R"(Applied: ["a",10,)"));
  CHECK(mentions(*refusal, "with the reply [90]"));
  CHECK_FALSE(is_changed_repeat(error{errc::invalid, "another reason"}));
}

TEST_CASE("a request that cannot be stored is applied once, and its repeat gets unanswered") {
  shop_site s;
  std::vector<errc> codes;
  s.what = [&](order& self) { return charge_locally(&self, &s, &codes); };
  s.enqueue();
  CHECK(codes == std::vector{errc{}, errc::unanswered, errc::unanswered});
  CHECK(s.cents() == 90);
}

TEST_CASE("a queued message that a plain consumer delegates is applied once across a crash") {
  for (int delay = 0; delay < 16; ++delay) {
    shop_site s;
    REQUIRE(s.run.ask(s.charges, queued_charge{.cents = 10}));
    s.run.advance(std::chrono::milliseconds{delay});
    s.crash_and_start();
    s.run.advance(1min);
    CHECK(s.cents() == 90);
  }
}

TEST_CASE("a route takes the header Idempotency-Key without a field") {
  shop_site s;
  CHECK(s.post("first", 10) == 200);
  s.crash_and_start();
  CHECK(s.post("first", 10) == 200);
  CHECK(s.post("first", 20) == 422);
  CHECK(s.post("", 20) == 400);
  CHECK(s.post(std::string(257, 'k'), 20) == 400);
  CHECK(s.cents() == 90);
  CHECK(s.post("second", 10) == 200);
  CHECK(s.cents() == 80);
}
