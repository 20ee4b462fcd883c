// SPDX-License-Identifier: BSD-3-Clause
// Groups whose nodes have different ranks, one event at a time. rank_chaos_test.cpp combines the
// events.
#include "placed_groups.hpp"

#include <coppice/runtime/process/isolated.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/supervision/options.hpp>

#include <limits>

using namespace placed_groups;

namespace {

using nodes = std::set<std::uint32_t>;

constexpr std::array ranked_kinds{plain_keys, durable_keys, plain_singleton, durable_singleton};
constexpr std::uint32_t highest_rank = std::numeric_limits<std::uint32_t>::max();

/// Node 1 is preferred, and node 3 is the last resort. Node 0 has the best rank, but not the role.
options three_tiers() { return {.ranks = {{1, 1}, {2, 2}, {3, highest_rank}}}; }

nodes hosts_of(cluster_of_groups& c, kind of, std::size_t asked_from = 0) {
  nodes all;
  for (int key = 0; key < (is_singleton(of) ? 1 : 12); ++key)
    all.insert(c.ask(asked_from, of, {"k" + std::to_string(key)}).value().node);
  return all;
}
nodes hosts(cluster_of_groups& c, std::size_t asked_from = 0) {
  nodes all;
  for (const kind of : ranked_kinds) all.merge(hosts_of(c, of, asked_from));
  return all;
}
bool has_run_on(const cluster_of_groups& c, std::uint32_t node, millis since = 0ms) {
  return std::ranges::any_of(c.instances, [&](const instance& each) {
    return each.of != replicas && each.node == node && each.began >= since;
  });
}

group_view view_of(cluster_of_groups& c, std::size_t node, const std::string& id) {
  using look = group_hosts::look_at_all;
  const auto registry = detail::spawned(c.run[node].system(), "coppice.groups");
  std::optional<testing::executor::question<look>> asked;
  c.run.run_on(node, [&](testing::simulated_node& n) {
    asked = n.run().begin_ask(detail_ref::make<ref<look>>(registry.get()), look{}, 1s);
  });
  c.run.advance(10ms);
  const std::vector<group_view> all = asked.value().take().value().groups;
  const auto found = std::ranges::find(all, "/app/" + id, &group_view::path);
  REQUIRE(found != all.end());
  return *found;
}

struct wake_up {
  static constexpr std::string_view name = "test.wake_up";
  std::string id;
  static constexpr auto key = &wake_up::id;
  using reply = done;
};
class sleeper : public durable<tally, job, wake_up> {
 public:
  sleeper(std::multiset<std::size_t>* woken_on, std::size_t node)
      : woken_on_(*woken_on), node_(node) {}
  receipt on(const job& x) {
    remind_after(*this, "alarm", 3s, wake_up{x.id});
    return {};
  }
  done on(const wake_up&) {
    woken_on_.insert(node_);
    return {};
  }

 private:
  std::multiset<std::size_t>& woken_on_;
  const std::size_t node_;
};

class idle_actor : public actor<wake_up> {
 public:
  done on(const wake_up&) { return {}; }
};

class billing : public idle_actor {};
class projection : public idle_actor {
 public:
  explicit projection(std::size_t) {}
};

/// The examples of docs/concepts/placement.md.
void add_singletons(children& top, const coppice::cluster& cluster) {
  top.singleton<billing>({.id = "billing", .rank = cluster.has_role("primary") ? 0U : 1U});

  const auto members = cluster.members();
  for (std::size_t tag = 0; tag < 6; ++tag) {
    const std::uint32_t rank = members[tag % members.size()].self ? 0 : 1;
    top.singleton<projection>({.id = "projection-" + std::to_string(tag), .rank = rank}, tag);
  }
}

}  // namespace

TEST_CASE("groups run on the lowest rank that is left, and return when a better node does") {
  cluster_of_groups c{three_tiers()};
  c.start();
  for (std::size_t from = 0; from < 4; ++from) CHECK(hosts(c, from) == nodes{1});
  CHECK_FALSE(has_run_on(c, 2));
  c.run.end(1, testing::crash::powered_off);
  c.run.advance(8s);
  CHECK(hosts(c) == nodes{2});
  CHECK_FALSE(has_run_on(c, 3));
  c.run.shut_down(2);
  c.run.advance(1s);
  CHECK(hosts(c) == nodes{3});
  for (const std::uint32_t returning : {2U, 1U}) {
    c.run.start(returning);
    c.run.advance(4s);  // node 2 first waits 3 s for the silent node 1
    CHECK(hosts(c) == nodes{returning});
  }
  CHECK_FALSE(c.has_overlap(plain_keys));
  CHECK_FALSE(c.has_overlap(plain_singleton));
}

TEST_CASE("among equal ranks, a returning node gets its keys at once, and singletons stay") {
  cluster_of_groups c{{.ranks = {{1, 5}, {2, 5}, {3, 6}}}};
  c.start();
  const std::uint32_t first = c.host_of(plain_singleton);
  c.run.end(first, testing::crash::killed);
  c.run.advance(100ms);
  const receipt standby = c.ask(0, plain_singleton, {"x"}).value();
  c.run.start(first);
  c.run.advance(500ms);
  CHECK(hosts_of(c, plain_keys) == nodes{1, 2});
  CHECK(hosts_of(c, durable_keys) == nodes{1, 2});
  c.run.advance(10s);
  CHECK(c.ask(0, plain_singleton, {"x"}).value().instance == standby.instance);
  CHECK_FALSE(has_run_on(c, 3));
}

TEST_CASE("a move to a better rank, or from a drained one, finishes the accepted work first") {
  for (const kind of : {plain_keys, plain_singleton, durable_singleton}) {
    CAPTURE(of);
    options settings = three_tiers();
    settings.optional = {1};
    cluster_of_groups c{settings};
    c.start();
    const auto move_under_load = [&](std::uint32_t from, std::uint32_t to, const auto& cause) {
      std::vector<const outcome*> accepted, later;
      const int keys = is_singleton(of) ? 1 : 8;
      for (int k = 0; k < keys; ++k)
        accepted.push_back(&c.begin(0, of, {.id = std::to_string(k), .takes_ms = 3'000}));
      c.run.advance(100ms);
      cause();
      c.run.advance(2s);
      for (int k = 0; k < keys; ++k) later.push_back(&c.begin(3, of, {std::to_string(k)}));
      for (const outcome* each : accepted) CHECK(c.await(*each).value().node == from);
      for (const outcome* each : later) CHECK(c.await(*each));
      c.run.advance(500ms);
      for (int k = 0; k < keys; ++k) CHECK(c.host_of(of, std::to_string(k)) == to);
    };
    move_under_load(2, 1, [&] { c.run.start(1); });
    move_under_load(1, 2, [&] { c.drain(1); });
    move_under_load(2, 1, [&] { c.drain(1, false); });
    CHECK_FALSE(c.has_overlap(of));
  }
}

TEST_CASE("a preferred node in a crash loop soon takes nothing, and takes all once it stays up") {
  for (const millis uptime : {800ms, 3'000ms, 7'000ms})
    for (const auto how : {testing::crash::killed, testing::crash::powered_off}) {
      CAPTURE(uptime.count());
      cluster_of_groups c{three_tiers()};
      c.start();
      const auto crash = [&] {
        c.run.end(1, how);
        c.run.advance(5ms);
        c.run.start(1);
      };
      for (int i = 0; i < 4; ++i, c.run.advance(uptime)) crash();
      crash();
      CHECK(hosts(c) == nodes{2});
      const millis settled = c.now();
      crash();
      c.run.advance(uptime);
      for (const kind of : ranked_kinds) {
        CHECK(c.ask(0, of, {"k0"}, 100ms).value().node == 2);
        CHECK(view_of(c, 1, group_ids.at(of)).is_on_probation);
      }
      CHECK_FALSE(has_run_on(c, 1, settled));
      if (uptime != 7s || how != testing::crash::killed) continue;
      c.run.advance(64s);
      CHECK(hosts(c) == nodes{1});
      CHECK_FALSE(view_of(c, 1, group_ids.at(plain_keys)).is_on_probation);
    }
}

TEST_CASE("graceful restarts do not prolong the probation") {
  cluster_of_groups c{three_tiers()};
  c.start();
  for (int i = 0; i < 3; ++i) {
    c.run.shut_down(1);
    c.run.advance(1s);
    c.run.start(1);
    c.run.advance(700ms);
    CHECK(hosts_of(c, plain_singleton) == nodes{2});
    c.run.advance(800ms);
    CHECK(hosts(c) == nodes{1});
  }
}

TEST_CASE("a node on probation delays no key when it joins, and serves if it is the last host") {
  options settings = three_tiers();
  settings.optional = {1, 3};
  cluster_of_groups c{settings};
  c.start();
  c.unready = {1};
  c.run.stall(0, 3s);  // so that the nodes cannot agree on the new member
  c.run.start(1);
  c.run.advance(300ms);
  for (int key = 0; key < 12; ++key)
    CHECK(c.ask(2, plain_keys, {std::to_string(key)}, 50ms).value().node == 2);
  c.run.advance(4s);
  CHECK(hosts(c, 2) == nodes{2});
  c.drain(2);
  c.run.advance(1s);
  CHECK(hosts(c, 1) == nodes{1});
}

TEST_CASE("only durable keys leave a preferred node that is unready or pauses") {
  cluster_of_groups c{three_tiers()};
  c.start();
  const receipt key = c.ask(0, plain_keys, {"x"}).value();
  const receipt leader = c.ask(0, plain_singleton, {"x"}).value();
  c.unready = {1};
  c.run.advance(3s);
  CHECK(hosts_of(c, durable_keys) == nodes{2});
  CHECK(hosts_of(c, durable_singleton) == nodes{1});
  c.unready.clear();
  c.run.stall(1, 3s);
  c.run.advance(1500ms);
  CHECK(c.ask(0, durable_keys, {"x"}, 1s).value().node == 2);
  c.run.advance(15s);
  CHECK(hosts(c) == nodes{1});
  CHECK(c.ask(0, plain_keys, {"x"}).value().instance == key.instance);
  CHECK(c.ask(0, plain_singleton, {"x"}).value().instance == leader.instance);
}

TEST_CASE(
    "a durable singleton applies each message once while its substitute and its owner compete") {
  constexpr int sender = 7;
  for (int takes_ms = 200; takes_ms < 210; takes_ms += 3) {
    CAPTURE(takes_ms);
    options settings = three_tiers();
    settings.store.max_latency = 20ms;
    cluster_of_groups c{settings};
    c.start();
    c.run.stall(1, 2s);
    c.send(0, durable_singleton, {"x"});  // node 1 has a copy when it goes on
    c.run.advance(1900ms);
    c.begin(0, durable_singleton, {.id = "x", .takes_ms = takes_ms});
    c.run.advance(10ms);
    c.send(0, durable_singleton, {"x", sender, 1, 500});
    c.run.advance(5s);
    CHECK(c.ask(0, durable_singleton, {"x"}).value().count == 4);
  }
}

TEST_CASE("a singleton stays away from a preferred node that keeps being cut off") {
  cluster_of_groups c{three_tiers()};
  c.start();
  for (int i = 0; i < 3; ++i) {
    for (const std::size_t other : {0U, 2U, 3U}) c.cut(1, other);
    c.store.outage("node-1", true);
    c.run.advance(9s);
    c.store.outage("node-1", false);
    c.run.mend();
    REQUIRE(c.run.advance_until([&] { return c.run.all_up(); }, 30s));
    c.run.advance(5s);
    const nodes expected{i < 2 ? 1U : 2U};  // after 2 s, 4 s and 8 s
    CHECK(hosts_of(c, plain_singleton) == expected);
    CHECK(hosts_of(c, durable_singleton) == expected);
  }
  c.run.advance(4s);
  CHECK(hosts(c) == nodes{1});
}

TEST_CASE(
    "a plain singleton moves to a worse rank while a caller cannot reach the preferred node") {
  options settings = three_tiers();
  settings.adjust = without_relays;
  cluster_of_groups c{settings};
  c.start();
  c.cut(0, 1);
  c.run.advance(20s);
  const receipt served = c.ask(0, plain_singleton, {"x"}, 1s).value();
  CHECK(served.node == 2);
  c.run.advance(20s);
  CHECK(c.ask(0, plain_singleton, {"x"}, 1s).value().instance == served.instance);
  c.run.mend();
  c.run.advance(10s);
  CHECK(hosts(c) == nodes{1});
}

TEST_CASE("a node that cannot start a singleton gives way to any rank, and tries only once more") {
  cluster_of_groups c{three_tiers()};
  c.broken = {1, 2};
  c.start();
  c.run.advance(2min);
  const std::size_t instances = c.instances.size();
  c.run.advance(10min);
  CHECK(c.instances.size() == instances);
  for (const kind of : {plain_singleton, durable_singleton}) {
    CHECK(c.host_of(of) == 3);
    CHECK(view_of(c, 2, group_ids.at(of)).has_given_up);
    CHECK(view_of(c, 2, group_ids.at(of)).rank == 2);
    CHECK(view_of(c, 3, group_ids.at(of)).rank == highest_rank);
  }
  c.broken.clear();
  c.run.advance(10s);
  CHECK_FALSE(has_run_on(c, 1));
  c.run.shut_down(1);
  c.run.advance(2s);
  c.run.start(1);
  c.run.advance(10s);
  CHECK(hosts(c) == nodes{1});
}

TEST_CASE("without ranks, a singleton stays on a node that once failed to start it") {
  cluster_of_groups c{{}};
  c.broken = {1, 2, 3};
  c.start();
  c.run.advance(8s);
  c.broken.clear();
  const receipt first = c.ask(0, plain_singleton, {"x"}).value();
  REQUIRE(view_of(c, first.node, group_ids.at(plain_singleton)).has_given_up);
  const std::size_t other = first.node % 3 + 1;
  c.run.end(other, testing::crash::killed);
  c.run.start(other);
  c.run.advance(10s);
  CHECK(c.ask(0, plain_singleton, {"x"}).value().instance == first.instance);
}

TEST_CASE("reminders and the clients of `cluster::group` follow a group to a better node") {
  std::multiset<std::size_t> woken_on;
  options settings{.optional = {1}};
  settings.add = [&](testing::simulated_node& n, children& top) {
    if (n.index() == 0) return;
    const group_options spec{.id = "sleepers", .rank = static_cast<std::uint32_t>(n.index())};
    top.keyed<sleeper>(spec, &woken_on, n.index());
  };
  cluster_of_groups c{settings};
  c.start();
  c.refs[0][durable_keys] = c.run[0].cluster().group<job>("/app/sleepers");
  const auto set_alarms = [&] {
    for (int key = 0; key < 20; ++key) REQUIRE(c.ask(0, durable_keys, {std::to_string(key)}));
  };
  set_alarms();
  c.run.advance(5s);
  CHECK(woken_on.count(2) == 20);
  set_alarms();
  c.run.start(1);
  c.run.advance(5s);
  CHECK(woken_on.count(1) == 20);
  CHECK(woken_on.size() == 40);
}

TEST_CASE("ranks by role, or by position in the cluster file, give each singleton its node") {
  cluster_of_groups c{
      {.add = [](testing::simulated_node& n, children& top) { add_singletons(top, n.cluster()); },
       .adjust =
           [](testing::simulation_options& o) { o.roles["node-2"].emplace_back("primary"); }}};
  c.start();
  for (std::size_t node = 0; node < 4; ++node) {
    CHECK(view_of(c, node, "billing").here.running == (node == 2 ? 1 : 0));
    for (std::size_t tag = 0; tag < 6; ++tag)
      CHECK(view_of(c, node, "projection-" + std::to_string(tag)).here.running ==
            (node == tag % 4 ? 1 : 0));
  }
}

TEST_CASE("replicas, topics and isolated groups refuse a rank") {
  std::vector<std::string> refusals;
  const auto add = [&](testing::simulated_node&, children& top) {
    const auto try_to = [&](const auto& build) {
      try {
        build(group_options{.id = "ranked", .rank = 2});
      } catch (const bad_result& refusal) {
        CHECK(refusal.error().code() == errc::invalid);
        refusals.push_back(refusal.error().message());
      }
    };
    try_to([&](const group_options& spec) { top.replicas<idle_actor>(spec); });
    try_to([&](const group_options& spec) { top.topic<wake_up>(spec); });
    try_to([&](const group_options& spec) { top.isolated<idle_actor>(spec, {}); });
  };
  cluster_of_groups c{{.add = add}};
  c.run.start(1);
  c.run.advance(100ms);
  REQUIRE(refusals.size() == 3);
  for (const std::string& each : refusals)
    for (const char* part : {"\"ranked\": `rank` is 2", "/app", "use `role`"})
      CHECK_MESSAGE(each.find(part) != std::string::npos, each);
}
