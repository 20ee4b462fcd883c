// SPDX-License-Identifier: BSD-3-Clause
// Messages and states that crash their processes, on three nodes with default options.
#include "topology/service.hpp"

#include <coppice/runtime/queue/activity.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/single/singleton.hpp>

#include <doctest/doctest.h>

using namespace topology;

namespace {

constexpr int slow_cents = 999, continuing_cents = 998;

/// A negative amount crashes its handler.
struct bid {
  static constexpr std::string_view name = "quarantine.bid";
  static constexpr bool idempotent = true;
  std::string lot{};
  int cents = 0;
  std::string request{};
  static constexpr auto key = &bid::lot;
  static constexpr auto idempotency_key = &bid::request;
  using reply = done;
};
struct pass_on {
  static constexpr std::string_view name = "quarantine.pass_on";
  std::string lot{}, by{};
  static constexpr auto key = &pass_on::lot;
  using reply = done;
};
struct lot_state {
  bool crashes_start = false;
};

struct bug {
  /// How long the handler has to wait.
  milliseconds run_on(std::size_t node, int cents) {
    if (cents >= 0 || is_fixed) return cents == slow_cents ? 20s : 0s;
    run->segfault(node);
    run->after(300ms, [this, node] { run->start(node); });
    return 1h;
  }

  testing::simulation* run = nullptr;
  bool is_fixed = false;
  std::map<int, int> handled{};
};

template <class Base>
class bidding : public Base {
 public:
  bidding(bug* shared, std::size_t node) : bug_(*shared), node_(node) {}

 protected:
  task<done> work(int cents) {
    auto working = this->pause(bug_.run_on(node_, cents));
    co_await working;
    ++bug_.handled[cents];
    co_return done{};
  }

  bug& bug_;
  const std::size_t node_;
};

class lot_actor : public bidding<durable<lot_state, bid, pass_on, activity_result<bid>>> {
 public:
  using bidding::bidding;
  task<> started() {
    auto working = work(state().crashes_start ? -1 : 0);
    co_await working;
  }
  task<done> on(const bid& b) {
    if (b.cents != continuing_cents) return work(b.cents);
    ask(self(), pass_on{}, 1s).then([this](const result<done>&) { bug_.run_on(node_, -1); });
    return work(0);
  }
  task<done> on(const activity_result<bid>&) { return work(-1); }
  done on(const pass_on& p) {
    if (p.by == "activity")
      start_activity(*this, find_activity<bid>(*this, "prices"), bid{p.lot, 1});
    if (p.by == "deliver") deliver(*this, own_group<bid>(*this), bid{p.lot, -1});
    if (p.by == "reminder") remind_after(*this, "r", 1s, bid{p.lot, -1});
    if (p.by == "periodic") remind_every(*this, "r", 1s, bid{p.lot, -1});
    if (p.by == "continuation") remind_every(*this, "r", 1s, bid{p.lot, continuing_cents});
    if (p.by == "state") change().crashes_start = true;
    if (p.by == "throw") throw std::runtime_error{"on purpose"};
    return {};
  }
};

class moving_pricer : public bidding<actor<bid>> {
 public:
  using bidding::bidding;
  task<done> on(bid b) {
    last_ = std::move(b);
    return work(last_.cents);
  }

 private:
  bid last_;
};

class continuing_pricer : public bidding<actor<bid, pass_on>> {
 public:
  using bidding::bidding;
  done on(const bid& b) {
    ask(self(), pass_on{}, 1s).then([this, cents = b.cents](const result<done>&) {
      bug_.run_on(node_, cents);
    });
    return {};
  }
  done on(const pass_on&) { return {}; }
};

/// The receivers run on two of the nodes, and the client on the third.
struct auction_house {
  static constexpr std::size_t client = 2;
  struct refs {
    std::map<std::string, ref<bid>> bids;
    std::map<std::string, ref<pass_on>> durables;
  };

  explicit auction_house(bool with_activity = false) : has_activity(with_activity) {
    shared.run = &nodes.run;
    nodes.add_broker("broker", 2);
    REQUIRE(nodes.start_all());
    nodes.run.advance(3s);
  }
  void build(testing::simulated_node& n, children& top) {
    const auto on_two = [](const char* id) { return group_options{.id = id, .role = role_of_two}; };
    const auto lots = top.keyed<lot_actor>(on_two("lots"), &shared, n.index());
    const auto one = top.singleton<lot_actor>(on_two("one"), &shared, n.index());
    refs& to = all[n.index()] = {{{"lots", lots}, {"one", one}}, {{"lots", lots}, {"one", one}}};
    to.bids["moving"] = top.replicas<moving_pricer>(on_two("moving"), &shared, n.index());
    to.bids["continuing"] =
        top.replicas<continuing_pricer>(on_two("continuing"), &shared, n.index());
    to.bids["guard"] = top.guard("guard", to.bids["lots"]);
    to.bids["queue"] = top.queue<bid>("queue", to.bids["guard"]);
    to.bids["broker"] = top.queue<bid>("broker", lots);
    if (has_activity) top.activity<bid>("prices", to.bids["moving"]);
  }
  result<done> ask(const std::string& to, const bid& b) {
    return nodes.ask(client, all[client].bids[to], b);
  }
  result<done> pass(const std::string& to, const std::string& by) {
    return nodes.ask(client, all[client].durables[to], pass_on{"vase", by});
  }
  std::uint64_t deaths() { return nodes.run[0].life() + nodes.run[1].life() - 2; }
  detail::queue_report letters(const std::string& queue) {
    return nodes.ask_queue(client, queue, detail::queue_call::verb::letters);
  }
  void fix_and_release() {
    shared.is_fixed = true;
    nodes.run.run_on(client, [](testing::simulated_node& n) { n.release_quarantine(); });
    nodes.run.advance(12s);
  }

  const bool has_activity;
  const environment planned{.nodes = 3};
  bug shared;
  std::map<std::size_t, refs> all;
  service nodes{planned,
                {[this](testing::simulated_node& n, children& top) { build(n, top); },
                 [this](std::size_t machine) { all.erase(machine); },
                 {}},
                false};
};

bool is_quarantined(const result<done>& reply) {
  return !reply && reply.error().code() == errc::quarantined && reply.error().not_executed() &&
         reply.error().message().find("crash report") != std::string::npos;
}

}  // namespace

TEST_CASE("a client that retries a poison request kills two processes, and blocks no other bid") {
  for (const std::string to : {"lots", "one", "moving", "continuing", "guard"}) {
    CAPTURE(to);
    auction_house house;
    // A large message that its handler takes over is identified only by the second crash.
    const std::string lot = to == "moving" ? std::string(2'000, 'v') : "vase";
    for (int attempt = 0; attempt < 13; ++attempt) {
      (void)house.ask(to, {lot, -1, std::to_string(attempt)});
      CHECK(house.ask(to, {lot, 1}));
      house.nodes.run.advance(1s);
    }
    CHECK(is_quarantined(house.ask(to, {lot, -1})));
    CHECK(house.deaths() == 2);
  }
}

TEST_CASE(
    "the quarantine survives a restart of all nodes, and a release reaches one that is down") {
  auction_house house;
  testing::simulation& run = house.nodes.run;
  REQUIRE(house.ask("queue", {"vase", -1}));
  run.advance(15s);
  for (std::size_t node = 0; node < 3; ++node) run.end(node, testing::crash::killed);
  REQUIRE(house.nodes.start_all());
  CHECK(is_quarantined(house.ask("lots", {"vase", -1})));
  for (std::size_t node = 0; node < 2; ++node) run.end(node, testing::crash::killed);
  house.fix_and_release();
  REQUIRE(house.nodes.start_all());
  CHECK(house.ask("lots", {"vase", -1}));
}

TEST_CASE("a repeat of a completed request gets its reply although equal ones are quarantined") {
  auction_house house;
  house.shared.is_fixed = true;
  REQUIRE(house.ask("lots", {"vase", -1, "first"}));
  house.shared.is_fixed = false;
  REQUIRE_FALSE(house.ask("lots", {"vase", -1, "second"}));
  CHECK(is_quarantined(house.ask("lots", {"vase", -1, "second"})));
  CHECK(house.ask("lots", {"vase", -1, "first"}));
}

TEST_CASE("a request that expires during the lookup of its idempotency key does not run later") {
  auction_house house;
  REQUIRE(house.ask("lots", {"vase", 1, ""}));  // so the first key needs a read
  house.nodes.store.outage(true);
  REQUIRE_FALSE(house.ask("lots", {"vase", 2, "second"}));
  house.nodes.run.advance(2s);
  house.nodes.store.outage(false);
  CHECK(house.ask("lots", {"vase", 3, "third"}));
  CHECK(house.shared.handled[2] == 0);
}

TEST_CASE("a stored poison message kills two processes, and its dead letter names the report") {
  for (const std::string by :
       {"queue", "broker", "deliver", "reminder", "periodic", "continuation"}) {
    CAPTURE(by);
    auction_house house;
    const bool is_queue = by == "queue" || by == "broker";
    REQUIRE((is_queue ? house.ask(by, {"vase", -1}) : house.pass("lots", by)));
    house.nodes.run.advance(25s);
    CHECK(house.deaths() == 2);
    const auto letters = house.letters(is_queue ? by : "lots.inbox").letters;
    REQUIRE(letters.size() == 1);
    CHECK(letters[0].causes.back().why.find(
              "SIGSEGV in /app/lots/vase, key vase, handling quarantine.bid") != std::string::npos);
  }
}

TEST_CASE(
    "an activity's result that crashes its caller's process kills two, and is dead-lettered") {
  auction_house house{true};
  REQUIRE(house.pass("lots", "activity"));
  house.nodes.run.advance(25s);
  CHECK(house.deaths() == 2);
  const auto letters = house.letters("lots.inbox").letters;
  REQUIRE(letters.size() == 1);
  CHECK(letters[0].causes.back().why.find("SIGSEGV in /app/lots/vase") != std::string::npos);
}

TEST_CASE("a state that crashes its actor's start kills two processes, and refuses only that key") {
  for (const std::string to : {"lots", "one"}) {
    CAPTURE(to);
    auction_house house;
    REQUIRE(house.pass(to, "state"));
    REQUIRE_FALSE(house.pass(to, "throw"));
    for (int i = 0; i < 10; ++i) {
      house.nodes.run.advance(4s);
      CHECK_FALSE(house.ask(to, {"vase", 1}));
      CHECK(house.ask("lots", {"bowl", 1}));
    }
    CHECK(is_quarantined(house.ask(to, {"vase", 1})));
    CHECK(house.deaths() == 2);
    house.fix_and_release();
    CHECK(house.ask(to, {"vase", 1}));
  }
}

TEST_CASE("many poison messages suspend their type, and no healthy one becomes a dead letter") {
  auction_house house;
  for (int i = 0; i < 8; ++i) REQUIRE(house.ask("queue", {"slow" + std::to_string(i), slow_cents}));
  for (int cents = 1; cents <= 10; ++cents) {
    (void)house.ask("lots", {"lot" + std::to_string(cents), -cents});
    house.nodes.run.advance(2s);
  }
  CHECK(house.deaths() == 5);
  CHECK(is_quarantined(house.ask("lots", {"bowl", 1})));
  CHECK(house.pass("lots", "nothing"));
  CHECK(house.ask("moving", {"bowl", 1}));
  REQUIRE(house.ask("queue", {"bowl", 7}));
  house.nodes.run.advance(50s);

  CHECK(house.ask("lots", {"bowl", 1}));
  CHECK(house.shared.handled[7] == 1);
  CHECK(house.shared.handled[slow_cents] >= 8);
  CHECK(house.letters("queue").letters.empty());
}
