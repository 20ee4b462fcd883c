// SPDX-License-Identifier: BSD-3-Clause
#include "three_trees.hpp"

#include <coppice/actors/metrics.hpp>
#include <coppice/runtime/cluster/channel.hpp>
#include <coppice/runtime/cluster/channel_registry_private.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/http/testing.hpp>

#include <algorithm>
#include <map>
#include <numeric>
#include <set>
#include <tuple>
#include <vector>

using namespace simulated_trees;

namespace {

struct alert {
  static constexpr std::string_view name = "plant.alert";
  std::string zone;
  int level = 0;
  static constexpr auto key = &alert::zone;
};
struct seat_taken {
  static constexpr std::string_view name = "plant.seat_taken";
  std::string hall;
  int row = 0;
  static constexpr auto key = std::tuple{&seat_taken::hall, &seat_taken::row};
  using reply = done;
};
struct raise_alert {
  static constexpr std::string_view name = "plant.raise_alert";
  std::string zone;
  int level = 0;
  static constexpr auto key = &raise_alert::zone;
  using reply = done;
};

using levels = std::vector<int>;
struct inbox {
  levels got;
  /// How long the handler takes.
  std::function<std::chrono::milliseconds(int level)> work = [](int) { return 0ms; };
};

class panel;
struct perform {
  std::function<void(panel&)> action;
  using reply = done;
};

class panel : public actor<alert, seat_taken, perform> {
 public:
  panel(const channel_ref<alert>& alerts, const std::string& zone, inbox* to) : to_(*to) {
    join(*this, alerts, zone);
  }
  using actor::send;

  task<> on(const alert& a) {
    if (const auto time = to_.work(a.level); time > 0ms) {
      auto working = pause(time);
      co_await working;
    }
    to_.got.push_back(a.level);
  }
  done on(const seat_taken& s) {
    to_.got.push_back(s.row);
    return {};
  }
  done on(const perform& p) {
    p.action(*this);
    return {};
  }

 private:
  inbox& to_;
};

struct zone_state {
  levels all;
};
class zone_log : public durable<zone_state, raise_alert, alert> {
 public:
  zone_log(channel_ref<alert> alerts, levels* loaded)
      : alerts_(std::move(alerts)), loaded_(*loaded) {}
  void started() {
    loaded_ = state().all;
    join(*this, alerts_, "logs");
  }
  done on(const raise_alert& r) {
    change().all.push_back(r.level);
    send(alerts_, alert{r.zone, r.level});
    if (r.level < 0) throw std::runtime_error{"on purpose"};
    return {};
  }
  void on(const alert& a) { change().all.push_back(a.level); }

 private:
  const channel_ref<alert> alerts_;
  levels& loaded_;
};

struct plant_refs {
  channel_ref<alert> alerts;
  channel_ref<seat_taken> seats;
  supervisor_ref top, hub;
  ref<perform> panel;
  ref<raise_alert> logs;
  ref<http::request> api;
};
struct plant_records {
  std::array<inbox, 3> north;
  inbox other, another;
  levels loaded;
  std::set<std::size_t> without_channel;
  three_trees<plant_refs>::builder more = [](children&, plant_refs&, std::size_t) {};
};

/// Each node has a panel that has joined "north".
struct plant : plant_records, three_trees<plant_refs> {
  explicit plant(testing::simulation_options options = {}, bool has_store = false)
      : three_trees{std::move(options), has_store,
                    [this, has_store](children& top, plant_refs& own, std::size_t node) {
                      if (without_channel.contains(node)) return;
                      own.top = top.intensity(100, 1s).self();
                      top.subtree("hub", [&](children& hub) {
                        own.hub = hub.self();
                        own.alerts = hub.channel<alert>("alerts");
                      });
                      own.panel = top.add<panel>("panel", own.alerts, "north", &north.at(node));
                      if (has_store)
                        own.logs =
                            top.keyed<zone_log>(group_options{.id = "logs", .passivate_after = 20s},
                                                own.alerts, &loaded);
                      more(top, own, node);
                    }} {}

  void post(std::size_t from, int level, const std::string& zone = "north") {
    send(from, at[from].alerts, alert{zone, level});
  }
  void publish(std::size_t from, int level, const std::string& zone = "north") {
    post(from, level, zone);
    run.advance(50ms);
  }
  result<done> on_panel(std::size_t node, std::function<void(panel&)> action) {
    return ask(node, at[node].panel, perform{std::move(action)});
  }
  double metric(std::size_t node, const std::string& name) {
    return metrics::value(run[node].system(), "coppice_channel_" + name,
                          {{"channel", "/app/hub/alerts"}})
        .value_or(-1);
  }
  bool all_got(const levels& wanted) const {
    return std::ranges::all_of(north, [&](const inbox& x) { return x.got == wanted; });
  }
  bool is_ready(std::size_t node) { return run[node].run().unready().empty(); }
};

}  // namespace

TEST_CASE("a channel without a store reaches a key's members with one copy for each node") {
  plant p;
  p.more = [&](children& top, plant_refs& own, std::size_t) {
    for (int i = 0; i < 300; ++i) top.add<panel>(std::to_string(i), own.alerts, "north", &p.other);
    top.add<panel>("south", own.alerts, "south", &p.another);
  };
  p.start();
  p.post(0, 7);
  p.publish(0, 7);
  CHECK(p.all_got({7, 7}));
  CHECK(p.other.got == levels(1'800, 7));
  CHECK(p.another.got.empty());
  CHECK(p.run[0].cluster().traffic().events_sent == 4);
  CHECK(p.run[1].cluster().traffic().events_sent == 0);
  CHECK(p.metric(1, "events_total") == 2);
}

TEST_CASE("a channel works without a cluster, and keeps its members when its builder runs again") {
  inbox in;
  testing::executor run;
  channel_ref<alert> alerts;
  const children::builder hub = [&](children& top) {
    // Runs at each start of the hub.
    alerts = top.channel<alert>("alerts");
  };
  const supervised_tree tree{run.system(), "app", [&](children& c) { c.supervise("hub", hub); }};
  run.run_until_idle();
  run.system().spawn<panel>({.id = "panel"}, alerts, "north", &in);
  REQUIRE(run.ask(tree.root(), terminate_child{"hub"}));
  REQUIRE(run.ask(tree.root(), restart_child{"hub"}));
  run.send(alerts, alert{"north", 1});
  run.run_until_idle();
  CHECK(in.got == levels{1});
  CHECK(run.unready().empty());
}

TEST_CASE("a join counts at once and only once, and ends with leave or the incarnation") {
  plant p;
  p.start();
  const auto join_south = [&](panel& x) { join(x, p.at[1].alerts, "south"); };
  const auto leave_south = [&](panel& x) { leave(x, p.at[1].alerts, "south"); };
  REQUIRE(p.on_panel(1, join_south));
  p.publish(0, 1, "south");
  REQUIRE(p.on_panel(1, join_south));
  p.publish(0, 2, "south");
  CHECK(p.metric(1, "memberships") == 2);
  SUBCASE("leave") { REQUIRE(p.on_panel(1, leave_south)); }
  SUBCASE("crash") {
    REQUIRE_FALSE(p.on_panel(1, [](panel&) { throw std::runtime_error{"x"}; }));
  }
  p.publish(0, 3, "south");
  REQUIRE(p.on_panel(1, leave_south));
  p.publish(0, 4);
  CHECK(p.north[1].got == levels{1, 2, 4});
  CHECK(p.metric(1, "memberships") == 1);
}

TEST_CASE("a node that starts loses none of its sends, and receives as soon as it is ready") {
  for (std::uint64_t seed = 1; seed <= 24; ++seed) {
    CAPTURE(seed);
    plant p{{.seed = seed}};
    p.start();
    const std::size_t node = seed % 3;
    p.run.end(node, seed % 2 == 0 ? testing::crash::killed : testing::crash::powered_off);
    p.run.advance(seed % 4 < 2 ? 1ms : 8s);
    p.run.start(node);
    p.post(node, 1);
    CHECK_FALSE(p.is_ready(node));
    REQUIRE(p.run.advance_until([&] { return p.is_ready(node); }, 2s));
    p.publish((node + 1) % 3, 1);
    CHECK(p.all_got({1, 1}));
  }
}

TEST_CASE(
    "a peer that is silent delays a new channel by three seconds, and one that is down less") {
  plant p;
  auto limit = 300ms;
  SUBCASE("down") {}
  SUBCASE("silent") {
    p.run.dials(0, 1, testing::dial_fate::hangs);
    limit = 3100ms;
  }
  p.run.start(0);
  p.post(0, 1);
  p.run.advance(limit);
  CHECK(p.is_ready(0));
  CHECK(p.north[0].got == levels{1});
}

TEST_CASE("a member receives while a later child keeps its supervisor starting") {
  struct slow_starter : actor<> {
    task<> started() {
      auto loading = pause(4s);
      co_await loading;
    }
  };
  plant p;
  p.more = [](children& top, plant_refs&, std::size_t) { top.add<slow_starter>("slow"); };
  p.start();
  p.publish(0, 1);
  CHECK(p.all_got({1}));
}

TEST_CASE("a channel sends again as soon as the nodes are up after a partition") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    plant p{{.seed = seed, .network = {.delay = 5ms}}};
    p.start();
    for (const std::size_t peer : {0U, 2U}) p.run.cut(1, peer), p.run.cut(peer, 1);
    p.run.advance(20s);
    p.publish(0, 1);
    p.run.mend();
    REQUIRE(p.run.advance_until([&] { return p.run[0].opinion_of(1) == opinion::up; }, 30s));
    p.run.advance(500us);
    p.publish(0, 2);
    CHECK(p.north[1].got == levels{2});
    CHECK(p.north[2].got == levels{1, 2});
  }
}

TEST_CASE("each sender's events arrive once and in order while connections are reset") {
  plant p;
  p.start();
  levels wanted(900);
  std::iota(wanted.begin(), wanted.end(), 0);
  for (int i = 0; i < 300; ++i) {
    for (std::size_t from = 0; from < 3; ++from) p.post(from, static_cast<int>(from) * 300 + i);
    if (i % 70 == 0) p.run.reset(0, 1 + p.run.any(2));
    p.run.advance(std::chrono::microseconds{p.run.any(2'000)});
  }
  p.run.advance(3s);
  for (inbox& in : p.north) std::ranges::stable_sort(in.got, {}, [](int x) { return x / 300; });
  CHECK(p.all_got(wanted));
}

TEST_CASE("a drained node sends and receives on a channel, also during a store outage") {
  plant p{{}, true};
  p.start();
  p.drain(1);
  p.store.outage(true);
  p.run.advance(10s);
  p.publish(0, 1);
  p.publish(1, 2);
  CHECK(p.all_got({1, 2}));
}

TEST_CASE("memberships survive a restart of the channel and of its supervisor") {
  plant p;
  p.start();
  REQUIRE(p.ask(1, p.at[1].hub, terminate_child{"alerts"}));
  p.publish(0, 0, "south");
  CHECK(p.dead(1, dead_letter_reason::stopped) == 1);
  REQUIRE(p.ask(1, p.at[1].hub, restart_child{"alerts"}));
  p.publish(0, 1);
  REQUIRE(p.ask(1, p.at[1].top, terminate_child{"hub"}));
  REQUIRE(p.ask(1, p.at[1].top, restart_child{"hub"}));
  p.publish(1, 2);
  p.publish(0, 3);
  CHECK(p.all_got({1, 2, 3}));
}

TEST_CASE("a slow member delays no other, and what it misses is counted") {
  plant p;
  auto policy = overflow::reject;
  SUBCASE("reject") {}
  SUBCASE("drop_oldest") { policy = overflow::drop_oldest; }
  p.other.work = [](int) { return 2s; };
  p.more = [&](children& top, plant_refs& own, std::size_t node) {
    if (node == 1)
      top.add<panel>(child_options{.id = "slow", .capacity = 3, .overflow = policy}, own.alerts,
                     "north", &p.other);
  };
  p.start();
  for (int i = 0; i < 20; ++i) p.publish(0, 1);
  CHECK(p.all_got(levels(20, 1)));
  p.run.advance(20s);
  CHECK(p.other.got.size() == 4);
  CHECK(p.metric(1, "missed_total") == 16);
}

TEST_CASE("a burst beyond the channel's mailbox is counted, and nodes without it get nothing") {
  plant p;
  p.without_channel = {1, 2};
  p.start();
  CHECK(p.is_ready(0));
  REQUIRE(p.on_panel(0, [&](panel& x) {
    for (int i = 0; i < 60'100; ++i) x.send(p.at[0].alerts, alert{"south", i});
  }));
  p.run.advance(100ms);
  CHECK(p.dead(0, dead_letter_reason::overflow) == 100);
  CHECK(p.metric(0, "events_total") == 60'000);
  CHECK(p.dead(0, dead_letter_reason::stopped) == 0);
}

TEST_CASE("a node without the channel can send through one that has it") {
  plant p;
  p.without_channel = {2};
  p.start();
  p.send(2, p.run[2].cluster().at<alert>("beta:/app/hub/alerts").value(), alert{"north", 1});
  p.run.advance(50ms);
  CHECK(p.north[0].got == levels{1});
  CHECK(p.north[1].got == levels{1});
}

TEST_CASE("a durable actor's send to a channel waits for its commit") {
  plant p{{}, true};
  p.start();
  CHECK_FALSE(p.ask(0, p.at[0].logs, raise_alert{"north", -1}));
  REQUIRE(p.ask(0, p.at[0].logs, raise_alert{"north", 1}));
  p.store.outage(true);
  p.send(0, p.at[0].logs, raise_alert{"north", 2});
  p.run.advance(2s);
  CHECK(p.all_got({1}));
  p.store.outage(false);
  p.run.advance(2s);
  CHECK(p.all_got({1, 2}));
}

TEST_CASE("a durable member commits a channel's events, and is not passivated") {
  plant p{{}, true};
  p.start();
  REQUIRE(p.ask(0, p.at[0].logs, raise_alert{"south", 1}));
  p.publish(0, 2, "logs");
  p.run.advance(25s);
  p.publish(0, 3, "logs");
  p.run.advance(1s);
  CHECK(p.loaded.empty());
  for (std::size_t node = 0; node < 3; ++node) {
    p.run.end(node, testing::crash::killed);
    p.run.start(node);
    p.run.advance(3s);
  }
  REQUIRE(p.ask(0, p.at[0].logs, raise_alert{"south", 4}));
  CHECK(p.loaded == levels{1, 2, 3});
}

TEST_CASE("a channel follows the access rules") {
  plant p{{.roles = {{"alpha", {"control"}}},
           .allow = {{{"control"}, {"/app/hub/alerts"}, {"plant.alert"}}}}};
  p.start();
  p.publish(0, 1);
  p.publish(1, 2);
  CHECK(p.north[1].got == levels{1, 2});
  CHECK(p.north[2].got == levels{1});
  CHECK(p.dead(1, dead_letter_reason::denied) == 2);
}

TEST_CASE("the quarantine stops an event that crashes a member, and spares the channel") {
  plant p;
  p.other.work = [&](int) {
    p.run.segfault(1);
    p.run.after(300ms, [&] { p.run.start(1); });
    return 1h;
  };
  p.more = [&](children& top, plant_refs& own, std::size_t node) {
    if (node == 1) top.add<panel>("faulty", own.alerts, "north", &p.other);
  };
  p.start();
  for (int i = 0; i < 5; ++i) {
    p.north[1].got.clear();
    p.publish(0, 13);
    p.run.advance(15s);
  }
  CHECK(p.run[1].life() == 3);
  CHECK(p.north[1].got == levels{13});
  CHECK(p.metric(1, "missed_total") == 3);
}

TEST_CASE("a channel with a compound key feeds members, event streams and WebSockets") {
  plant p;
  p.more = [](children& top, plant_refs& own, std::size_t) {
    own.seats = top.channel<seat_taken>("seats");
    http::routes api;
    api.events("/alerts/{zone}", own.alerts);
    api.socket<seat_taken>("/seats/{row}", own.seats, own.seats);
    own.api = top.add<http::router>("api", api);
  };
  p.start();
  const auto open = [&](std::size_t node, const http::request& asked) {
    return p.ask(node, p.at[node].api, asked).value();
  };
  const http::request follow{.method = "GET", .path = "/alerts/north"};
  const auto stream = open(1, follow), writer = open(0, testing::socket_request("/seats/4")),
             reader = open(1, testing::socket_request("/seats/4"));
  REQUIRE(p.on_panel(2, [&](panel& x) { join(x, p.at[2].seats, "a:b", 4); }));
  testing::send_frame(writer, R"({"hall":"a:b"})");
  p.publish(0, 1, "south");
  p.publish(0, 2);
  CHECK(p.north[2].got == levels{4, 2});
  CHECK(testing::take_output(stream) == "data: {\"zone\":\"north\",\"level\":2}\n\n");
  CHECK(testing::take_output(reader) == "{\"event\":{\"hall\":\"a:b\",\"row\":4}}\n");
  p.run.advance(3s);
  CHECK_FALSE(stream.records->closed());
  SUBCASE("a drain") {
    p.drain(1);
    CHECK(open(1, follow).records->closed());
    p.drain(1, false);
  }
  SUBCASE("a peer that joins, but only if it has the channel") {
    p.without_channel = {2};
    const auto restart_ends_stream = [&] {
      const auto watched = open(1, follow);
      p.run.end(2, testing::crash::killed);
      p.run.start(2);
      p.run.advance(5s);
      return watched.records->closed();
    };
    CHECK(restart_ends_stream());
    CHECK_FALSE(restart_ends_stream());
    p.without_channel.clear();
    CHECK(restart_ends_stream());
  }
  SUBCASE("a lost peer") { p.run.end(2, testing::crash::killed); }
  p.run.advance(2s);
  CHECK(stream.records->closed());
  CHECK_FALSE(open(1, follow).records->closed());
}

TEST_CASE("join refuses a long key, too many memberships, an empty ref and another caller") {
  plant p;
  p.start();
  panel* member = nullptr;
  const channel_ref<alert>& alerts = p.at[0].alerts;
  REQUIRE(p.on_panel(0, [&](panel& x) {
    member = &x;
    join(x, alerts, std::string(256, 'k'));
    CHECK_THROWS_WITH(join(x, alerts, std::string(257, 'k')), doctest::Contains("at most 256"));
    CHECK_THROWS_WITH(join(x, channel_ref<alert>{}, "k"), doctest::Contains("the ref is empty"));
    CHECK_THROWS_WITH(join(x, p.at[1].alerts, "k"), doctest::Contains("is in another one"));
    for (int i = 2; i < 10'000; ++i) join(x, alerts, std::to_string(i));
    CHECK_THROWS_WITH(join(x, alerts, "k"), doctest::Contains("at most 10000 memberships"));
    join(x, alerts, "north");
  }));
  CHECK_THROWS_WITH(leave(*member, alerts, "north"), doctest::Contains("only the actor itself"));
}

TEST_CASE("the table of members agrees with a set under random joins, leaves and exits") {
  plant p;
  p.run.start(0);
  constexpr std::size_t capacity = 40;
  std::vector<ref<>> actors(30);
  for (ref<>& x : actors)
    x = p.run[0].system().spawn<panel>({.id = "x"}, p.at[0].alerts, "x", &p.other);
  detail::metric_series gauge;
  detail::cell* const feed = detail_ref::get(p.at[0].alerts);
  detail::channel_members table{detail::find_channel(feed->home(), feed)->backlog, gauge, capacity};
  std::map<detail::cell*, detail::channel_memberships> own;
  std::set<std::pair<std::string, detail::cell*>> model;
  for (int step = 0; step < 2'000; ++step) {
    detail::cell* const actor = detail_ref::get(actors[p.run.any(actors.size())]);
    const std::string key = std::to_string(p.run.any(3));
    if (const auto choice = p.run.any(8); choice == 0) {
      own.erase(actor);
      std::erase_if(model, [&](const auto& x) { return x.second == actor; });
    } else if (choice < 3) {
      own[actor].remove(table, key);
      model.erase({key, actor});
    } else {
      if (model.size() < capacity) model.emplace(key, actor);
      REQUIRE(static_cast<bool>(own[actor].add(table, key, *actor)) ==
              model.contains({key, actor}));
    }
    std::vector<std::shared_ptr<detail::channel_member>> found;
    table.copy_members(key, found);
    auto rest = model;
    for (const auto& x : found) REQUIRE(rest.erase({key, &x->actor()}) == 1);
    REQUIRE(std::ranges::none_of(rest, [&](const auto& x) { return x.first == key; }));
  }
  own.clear();
  CHECK(table.key_count() == 0);
  CHECK(gauge.sum() == 0);
}
