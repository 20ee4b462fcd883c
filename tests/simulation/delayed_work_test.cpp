// SPDX-License-Identifier: BSD-3-Clause
// What a quarantine does to work that nobody would send again, and to the runtime's own events.
#include "topology/service.hpp"

#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/http/presence.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/http/testing.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <numeric>

using namespace topology;

namespace {

constexpr int poison = -1;
constexpr std::size_t small_capacity = 8;

/// What the handlers have done, and which of them crash their process.
struct workshop_state {
  /// Records a step, or crashes. Returns how long the handler has to wait.
  milliseconds step(std::size_t node, const std::string& what) {
    if (int& left = crashes_left[what]; left > 0) {
      --left;
      ++deaths;
      run->segfault(node);
      run->after(300ms, [this, node] { run->start(node); });
      return 1h;
    }
    ++steps[{node, what}];
    return 0s;
  }
  int total(const std::string& what) { return steps[{0, what}] + steps[{1, what}]; }

  testing::simulation* run = nullptr;
  std::map<std::string, int> crashes_left{};
  std::map<std::pair<std::size_t, std::string>, int> steps{};
  std::vector<int> notes{};  ///< those that were handled, in order
  int deaths = 0;
};

template <class Base>
class stepping : public Base {
 public:
  stepping(workshop_state* shared, std::size_t node) : shared_(*shared), node_(node) {}

 protected:
  task<> step(std::string what) {
    auto working = this->pause(shared_.step(node_, what));
    co_await working;
  }
  task<> take_note(int number) {
    auto working = step("note " + std::to_string(number));
    co_await working;
    shared_.notes.push_back(number);
  }

  workshop_state& shared_;
  const std::size_t node_;
};

struct note {
  static constexpr std::string_view name = "delayed.note";
  std::string id = "a";
  int number = 0;
  static constexpr auto key = &note::id;
};
struct note_once {
  static constexpr std::string_view name = "delayed.note_once";
  std::string id = "a", request{};
  static constexpr auto key = &note_once::id;
  static constexpr auto idempotency_key = &note_once::request;
  using reply = done;
};
struct order {
  static constexpr std::string_view name = "delayed.order";
  std::string id = "a", what{};
  static constexpr auto key = &order::id;
  using reply = done;
};
struct once_due {};
struct period_due {};
struct next_round {};

class clerk : public stepping<actor<note, order, once_due, period_due, next_round>> {
 public:
  using stepping::stepping;
  task<> on(const note& n) { return take_note(n.number); }
  done on(const order& o) {
    if (o.what == "timer") send_after("loop", 1s, once_due{});
    if (o.what == "cancel") cancel("loop");
    if (o.what == "period") send_every(20s, period_due{});
    if (o.what == "round") send(self(), next_round{});
    if (o.what == "throw") throw std::runtime_error{"on purpose"};
    return {};
  }
  task<> on(const once_due&) {
    auto working = step("timer");
    co_await working;
    send_after("loop", 1s, once_due{});
  }
  task<> on(const period_due&) { return step("period"); }
  task<> on(const next_round&) {
    auto working = step("round");
    co_await working;
    auto resting = pause(1s);
    co_await resting;
    send(self(), next_round{});
  }
};

class keyed_clerk : public stepping<actor<note, order>> {
 public:
  using stepping::stepping;
  task<> on(const note& n) { return take_note(n.number); }
  done on(const order&) { return {}; }
};

/// Starts its loop with a message to itself, although its mailbox rejects those of others.
class restarting_clerk : public stepping<actor<order, next_round>> {
 public:
  using stepping::stepping;
  void started() { send(self(), next_round{}); }
  done on(const order&) { throw std::runtime_error{"on purpose"}; }
  task<> on(const next_round&) { return step("first round"); }
};

class onlooker : public stepping<actor<order, ended, member_changed>> {
 public:
  onlooker(workshop_state* shared, std::size_t node, ref<order> watched)
      : stepping(shared, node), watched_(std::move(watched)) {}
  void started() { watch(watched_); }
  task<done> on(const order&) {
    auto waiting = room(watched_, 10s);
    const result<void> free = co_await waiting;
    if (free) shared_.step(node_, "room");
    co_return done{};
  }
  task<> on(const ended&) { return step("ended"); }
  task<> on(const member_changed& m) { return step(m.node == node_name(1) ? "peer" : "self"); }

 private:
  ref<order> watched_;
};

struct lounge_state {
  int visits = 0;
};
class lounge
    : public stepping<
          durable<lounge_state, note, note_once, order, http::connected, http::disconnected>> {
 public:
  using stepping::stepping;
  task<> started() { return step("start"); }
  void on(const note& n) { shared_.notes.push_back(n.number); }
  task<done> on(const note_once&) { return reply_after("once"); }
  done on(const order&) { return {}; }
  task<done> on(const http::connected&) { return reply_after("connected"); }
  task<done> on(const http::disconnected&) { return reply_after("disconnected"); }

 private:
  task<done> reply_after(std::string what) {
    auto working = step(std::move(what));
    co_await working;
    co_return done{};
  }
};

struct workshop {
  struct refs {
    ref<note, order> clerk, small, newest, keyed;
    ref<order> restarting;
    ref<order, member_changed> onlooker;
    ref<note, note_once, order> rooms;
    ref<http::request> api;
  };

  workshop() {
    shared.run = &nodes.run;
    REQUIRE(nodes.start_all());
    nodes.run.advance(3s);
  }
  void build(testing::simulated_node& n, children& top) {
    const std::size_t i = n.index();
    refs& to = all[i];
    to.clerk = top.add<clerk>("clerk", &shared, i);
    to.small = top.add<clerk>({.id = "small", .capacity = small_capacity}, &shared, i);
    to.newest = top.add<clerk>(
        {.id = "newest", .capacity = small_capacity, .overflow = overflow::drop_oldest}, &shared,
        i);
    to.restarting = top.add<restarting_clerk>({.id = "restarting", .reject_while_restarting = true},
                                              &shared, i);
    to.onlooker = top.add<onlooker>("onlooker", &shared, i, ref<order>{to.clerk});
    to.keyed =
        top.keyed<keyed_clerk>(group_options{.id = "keyed", .passivate_after = 1s}, &shared, i);
    const auto rooms =
        top.keyed<lounge>(group_options{.id = "rooms", .passivate_after = 5s}, &shared, i);
    to.rooms = rooms;
    http::routes api;
    api.socket<order>("/rooms/{id}", rooms, {.presence = true});
    to.api = top.add<http::router>("api", api);
  }

  /// Sends a one-way message on a node, and lets it arrive.
  template <class To, class E>
  void send(std::size_t node, To refs::*to, const E& event) {
    nodes.run.run_on(node, [&](testing::simulated_node& n) { n.run().send(all[node].*to, event); });
    nodes.run.advance(10ms);
  }
  template <class To>
  result<done> ask(std::size_t node, To refs::*to, const std::string& what) {
    return nodes.ask(node, ref<order>{all[node].*to}, order{.what = what});
  }
  /// The poison note crashes one process, and all nodes are back within its refusal.
  template <class To>
  void crash_once(To refs::*to) {
    shared.crashes_left["note -1"] = 1;
    send(0, to, note{.number = poison});
    nodes.run.advance(3s);
  }
  /// As if these messages were blocking replicas on node 1. An empty list ends this.
  void block(std::vector<detail::suspect> messages) {
    nodes.run.run_on(1, [&](testing::simulated_node& n) {
      cluster_shell_access::of(n.cluster()).crashes().set_blocking(std::move(messages));
    });
    nodes.run.advance(1s);
  }
  void release() {
    nodes.run.run_on(0, [](testing::simulated_node& n) { n.release_quarantine(); });
  }
  std::uint64_t dead(std::size_t node, dead_letter_reason why) {
    return nodes.run[node].system().dead_letters()[static_cast<std::size_t>(why)];
  }

  const environment planned{.nodes = 2};
  workshop_state shared;
  std::map<std::size_t, refs> all;
  service nodes{planned,
                {[this](testing::simulated_node& n, children& top) { build(n, top); },
                 [this](std::size_t machine) { all.erase(machine); },
                 {}},
                false};
};

using at = workshop::refs;

detail::suspect poison_note_for(const std::string& path) {
  return {path, "", "delayed.note", detail::payload_hash(note{.number = poison})};
}

}  // namespace

TEST_CASE("a loop of timers or of messages to itself goes on after one crash, on every node") {
  for (const std::string loop : {"timer", "round"}) {
    CAPTURE(loop);
    workshop w;
    w.shared.crashes_left[loop] = 1;
    (void)w.ask(0, &at::clerk, loop);
    w.nodes.run.advance(3s);
    for (std::size_t node = 0; node < 2; ++node) REQUIRE(w.ask(node, &at::clerk, loop));
    w.nodes.run.advance(3s);
    CHECK(w.shared.total(loop) == 0);
    w.nodes.run.advance(25s);
    for (std::size_t node = 0; node < 2; ++node) {
      CHECK(w.shared.steps[{node, loop}] > 10);
      CHECK(w.dead(node, dead_letter_reason::parked) == 0);
    }
  }
}

TEST_CASE("a refused tick of a periodic timer comes late, and the period keeps its phase") {
  workshop w;
  w.shared.crashes_left["period"] = 1;
  REQUIRE(w.ask(0, &at::clerk, "period"));
  w.nodes.run.advance(2s);
  REQUIRE(w.ask(1, &at::clerk, "period"));
  w.nodes.run.advance(25s);
  CHECK(w.shared.total("period") == 0);
  w.nodes.run.advance(14s);
  CHECK(w.shared.total("period") == 1);
  w.nodes.run.advance(2s);
  CHECK(w.shared.total("period") == 2);
}

TEST_CASE("a timer waits for a release, and can be cancelled meanwhile") {
  workshop w;
  w.shared.crashes_left["timer"] = 2;
  for (std::size_t node = 0; node < 2; ++node) REQUIRE(w.ask(node, &at::clerk, "timer"));
  w.nodes.run.advance(20s);
  REQUIRE(w.shared.deaths == 2);
  for (std::size_t node = 0; node < 2; ++node) REQUIRE(w.ask(node, &at::clerk, "timer"));
  w.nodes.run.advance(1min);
  CHECK(w.shared.total("timer") == 0);
  REQUIRE(w.ask(1, &at::clerk, "cancel"));
  w.release();
  w.nodes.run.advance(5s);
  CHECK(w.shared.steps[{0, "timer"}] > 2);
  CHECK(w.shared.steps[{1, "timer"}] == 0);
}

TEST_CASE("one-way messages keep their order behind a refused one, while requests are served") {
  for (const auto to : {&at::clerk, &at::keyed}) {
    workshop w;
    w.crash_once(to);
    for (const int number : {1, poison, 2, 3}) w.send(1, to, note{.number = number});
    CHECK(w.ask(1, to, "nothing"));
    w.nodes.run.advance(4s);  // longer than the keyed actor may be idle
    CHECK(w.shared.notes == std::vector{1});
    w.nodes.run.advance(5s);
    CHECK(w.shared.notes == std::vector{1, poison, 2, 3});
  }
}

TEST_CASE("waiting messages survive a restart of their actor") {
  workshop w;
  w.crash_once(&at::small);
  for (const int number : {poison, 1}) w.send(1, &at::small, note{.number = number});
  REQUIRE_FALSE(w.ask(1, &at::small, "throw"));
  w.send(1, &at::small, note{.number = 2});
  w.nodes.run.advance(10s);
  CHECK(w.shared.notes == std::vector{poison, 1, 2});
}

TEST_CASE("a sender that waits for room waits for the held messages too") {
  workshop w;
  w.block({poison_note_for("/app/clerk")});
  w.send(0, &at::clerk, note{.number = poison});
  w.send(0, &at::onlooker, order{});
  CHECK(w.shared.total("room") == 0);
  w.block({});
  CHECK(w.shared.total("room") == 1);
}

TEST_CASE("a blocked replica delays equal messages until it returns, and others for 15 s") {
  workshop w;
  w.block({poison_note_for("/app/clerk")});
  for (const int number : {poison, 1, poison, 2}) w.send(0, &at::clerk, note{.number = number});
  w.nodes.run.advance(14s);
  CHECK(w.shared.notes.empty());
  w.nodes.run.advance(2s);
  w.send(0, &at::clerk, note{.number = 3});
  CHECK(w.shared.notes == std::vector{1, 2, 3});
  w.block({});
  CHECK(w.shared.notes == std::vector{1, 2, 3, poison, poison});
}

TEST_CASE(
    "beyond the limit of waiting messages, healthy ones pass and only refused ones are dropped") {
  for (const auto to : {&at::small, &at::newest}) {
    workshop w;
    w.block({poison_note_for(to == &at::small ? "/app/small" : "/app/newest")});
    const std::size_t limit = to == &at::small ? 2 * small_capacity + 1'000 : small_capacity;
    std::vector<int> healthy(limit + 12);
    std::iota(healthy.begin(), healthy.end(), 1);
    for (const int number : healthy) {
      w.nodes.run.run_on(0, [&](testing::simulated_node& n) {
        for (const int each : {poison, number}) n.run().send(w.all[0].*to, note{.number = each});
      });
      w.nodes.run.advance(2ms);
    }
    CHECK(w.shared.notes == healthy);
    w.block({});
    w.nodes.run.advance(2s);  // each note takes a millisecond
    CHECK(w.shared.notes.size() == healthy.size() + limit);
    CHECK(w.dead(0, to == &at::small ? dead_letter_reason::overflow
                                     : dead_letter_reason::evicted) == 12);
  }
}

TEST_CASE("a one-way message that has crashed two processes is dropped, and delays no other") {
  workshop w;
  w.crash_once(&at::clerk);
  for (const int number : {poison, 1}) w.send(1, &at::clerk, note{.number = number});
  w.shared.crashes_left["note -1"] = 1;
  w.send(0, &at::clerk, note{.number = poison});  // node 0 has the earlier trial
  w.nodes.run.advance(10s);
  for (const int number : {poison, 2}) w.send(1, &at::clerk, note{.number = number});
  CHECK(w.shared.deaths == 2);
  CHECK(w.shared.notes == std::vector{1, 2});
  CHECK(w.dead(1, dead_letter_reason::parked) == 2);
}

TEST_CASE("one-way messages wait for a quarantined type, and keep their order through its trial") {
  workshop w;
  for (int number = 101; number <= 105; ++number) {
    w.shared.crashes_left["note " + std::to_string(number)] = 1;
    w.send(0, &at::clerk, note{.number = number});
    w.nodes.run.advance(2s);
  }
  std::vector<int> sent(80);
  std::iota(sent.begin(), sent.end(), 1);
  for (const int number : sent) {
    w.send(1, &at::clerk, note{.number = number});
    w.nodes.run.advance(400ms);
    if (number == 50) CHECK(w.shared.notes.empty());
  }
  CHECK(w.shared.notes == sent);
}

TEST_CASE("a one-way message with an idempotency key waits, and runs once") {
  workshop w;
  w.shared.crashes_left["once"] = 1;
  w.send(0, &at::rooms, note_once{.request = "first"});
  w.nodes.run.advance(4s);
  for (int copy = 0; copy < 2; ++copy) w.send(0, &at::rooms, note_once{.request = "second"});
  CHECK(w.shared.total("once") == 0);
  w.nodes.run.advance(10s);
  CHECK(w.shared.total("once") == 1);
}

TEST_CASE("one-way messages wait for a quarantined start, even while the actor is parked") {
  for (const int crashes : {1, 2}) {
    CAPTURE(crashes);
    workshop w;
    w.shared.crashes_left["start"] = crashes;
    while (w.shared.deaths < crashes) {
      w.send(0, &at::rooms, order{});
      w.nodes.run.advance(4s);
    }
    w.nodes.run.advance(2s);
    for (const int number : {1, 2}) w.send(0, &at::rooms, note{.number = number});
    w.nodes.run.advance(crashes == 1 ? 1s : 1min);
    CHECK(w.shared.notes.empty());
    if (crashes == 2) w.release();
    w.nodes.run.advance(20s);
    CHECK(w.shared.notes == std::vector{1, 2});
  }
}

TEST_CASE("an actor that rejects messages during a restart gets those from its own start") {
  workshop w;
  REQUIRE_FALSE(w.ask(0, &at::restarting, "throw"));
  w.nodes.run.advance(1s);
  CHECK(w.shared.steps[{0, "first round"}] == 2);
}

TEST_CASE("a presence handler kills two processes, although each socket has another id") {
  for (const std::string event : {"connected", "disconnected"}) {
    CAPTURE(event);
    workshop w;
    w.shared.crashes_left[event] = 1'000;
    for (int attempt = 0; attempt < 6; ++attempt) {
      (void)w.nodes.ask(0, w.all[0].api, testing::socket_request("/rooms/lobby"));
      w.nodes.run.advance(15s);
    }
    CHECK(w.shared.deaths == 2);
    w.shared.crashes_left[event] = 0;
    const int before = w.shared.total(event);
    CHECK(w.nodes.ask(0, w.all[0].api, testing::socket_request("/rooms/hall")));
    w.nodes.run.advance(1s);
    CHECK(w.shared.total(event) == before + 1);
  }
}

TEST_CASE("an exit notice that has crashed a process waits, and after two crashes is dropped") {
  workshop w;
  w.shared.crashes_left["ended"] = 1'000;
  for (int deaths = 1; deaths <= 3; ++deaths) {
    (void)w.ask(0, &at::clerk, "throw");
    w.nodes.run.advance(3s);
    CHECK(w.shared.deaths == (deaths < 3 ? 1 : 2));
    if (deaths == 2) w.nodes.run.advance(10s);
  }
  CHECK(w.dead(0, dead_letter_reason::parked) == 1);
}

TEST_CASE("a handler of member_changed kills two processes, and the cluster still forms") {
  workshop w;
  w.shared.crashes_left["peer"] = 1'000;
  for (int attempt = 0; attempt < 4; ++attempt) {
    w.nodes.run.run_on(0,
                       [&](testing::simulated_node& n) { n.cluster().follow(w.all[0].onlooker); });
    w.nodes.run.advance(15s);
  }
  CHECK(w.shared.deaths == 2);
  CHECK(w.nodes.run.all_up());
}

TEST_CASE("a node that hears of a crash late refuses only for the rest of the time") {
  for (const milliseconds later : {milliseconds{1s}, milliseconds{30s}}) {
    CAPTURE(later.count());
    workshop w;
    w.nodes.run.end(1, testing::crash::killed);
    w.crash_once(&at::clerk);
    w.nodes.run.advance(later);
    REQUIRE(w.nodes.start_all());
    w.nodes.run.advance(1s);
    w.send(1, &at::clerk, note{.number = poison});
    CHECK(w.shared.notes.size() == (later == 1s ? 0 : 1));
    w.nodes.run.advance(7s);
    CHECK(w.shared.notes.size() == 1);
  }
}
