// SPDX-License-Identifier: BSD-3-Clause
// The rules of `placement` and `hand_over` that few seeds of the simulations cover.
#include <coppice/supervision/groups/hand_over_private.hpp>
#include <coppice/supervision/groups/placement_private.hpp>

#include <doctest/doctest.h>

#include <deque>
#include <set>
#include <string>
#include <utility>
#include <vector>

using namespace coppice::detail;
using route_kind = placement::destination::kind;

namespace {

placement_view hosts(std::initializer_list<const char*> names) {
  placement_view view{.has_met_peers = true};
  for (const char* name : names)
    view.members.push_back({static_cast<std::uint32_t>(view.members.size()), name, 1, true});
  return view;
}

/// The placement on the first member of `view`.
struct placed_node {
  placed_node(placement_kind kind, placement_view first)
      : view(std::move(first)), rules{kind, "group", view.members.front(), now} {
    update();
  }
  void update() { rules.on_view(view, now); }
  void pass(tick time) {
    for (const tick end = now + time; now < end;) rules.on_time(now += placement::poll_ms);
  }
  route_kind route(const std::string& key) { return rules.route(key, now).what; }

  tick now = 1;
  placement_view view;
  placement rules;
};

/// Nodes that exchange announcements, checks and reports. Node `i` is member `1 + i` for the
/// others.
class placed_nodes {
 public:
  using link = std::pair<std::uint32_t, std::uint32_t>;

  explicit placed_nodes(placement_kind kind) : kind_(kind) {}
  void add(bool has_role) {
    const auto node = static_cast<std::uint32_t>(1 + members.size());
    members.push_back({node, "node-" + std::to_string(node), 1, has_role});
    placement_member self = members.back();
    self.node = placement::here;
    at.emplace_back(kind_, "group", self, now);
  }
  void pass(tick time) {
    for (const tick end = now + time; now < end; now += placement::poll_ms)
      for (int round = 0; round < 4; ++round)
        for (std::uint32_t i = 0; i < at.size(); ++i) step(i);
  }
  /// A key that the caller, node 0, would send to that node.
  std::string key_of(std::uint32_t node) {
    for (int i = 0;; ++i)
      if (std::string key = std::to_string(i); at[0].owner_of(key, now) == 1 + node) return key;
  }
  placement::destination route(const std::string& key) { return at[0].route(key, now); }

  tick now = 1;
  std::vector<placement_member> members;
  std::deque<placement> at;
  std::set<link> broken;  ///< the first does not reach the second
  std::set<link> congested;  ///< the first's checks do not get through to the second

 private:
  void step(std::uint32_t i) {
    placement_view view{.members = {members[i]}, .has_met_peers = true};
    view.members.front().node = placement::here;
    for (std::uint32_t other = 0; other < at.size(); ++other)
      if (other != i && !broken.contains({i, other}))
        view.members.emplace_back(members[other]).state = at[other].announcement();
    at[i].on_view(view, now);
    for (const placement_member& m : view.members) {
      if (m.node == placement::here || !m.has_role || congested.contains({i, m.node - 1})) continue;
      const auto check = at[i].reports().begin_check(m.node);
      if (!check) continue;
      at[m.node - 1].on_check(1 + i, *check, now);
      const host_report report = at[m.node - 1].own_keys().report_for(1 + i);
      at[i].on_report(m.node, &report, now);
    }
  }

  const placement_kind kind_;
};

/// Node 0 only calls the hosts 1 and 2.
placed_nodes caller_and_two_hosts(placement_kind kind = placement_kind::plain_keys) {
  placed_nodes all{kind};
  for (const bool has_role : {false, true, true}) all.add(has_role);
  all.pass(300);
  return all;
}

}  // namespace

TEST_CASE("a new group waits 3 s for a silent peer, without its own pauses") {
  placement_view alone = hosts({"a"});
  alone.has_met_peers = false;
  placed_node n{placement_kind::plain_keys, alone};
  n.rules.on_time(n.now += 60'000);
  n.pass(2'500);
  CHECK(n.route("x") == route_kind::meeting);
  n.pass(500);
  CHECK(n.route("x") == route_kind::send);
  CHECK_FALSE(n.rules.needs_time());
}

TEST_CASE("replicas and durable keys wait only 1 s for a silent peer") {
  placement_view alone = hosts({"a"});
  alone.has_met_peers = false;
  for (const placement_kind kind : {placement_kind::replicas, placement_kind::durable_keys}) {
    placed_node n{kind, alone};
    n.pass(900);
    CHECK_FALSE(n.rules.knows_hosts());
    n.pass(100);
    CHECK(n.rules.knows_hosts());
  }
}

TEST_CASE("only the keys that move wait for a slow check, and no time ends that wait") {
  placed_nodes all = caller_and_two_hosts();
  all.congested = {{0, 1}};
  all.add(true);
  all.pass(60'000);
  CHECK_FALSE(all.at[1].own_keys().is_sealed());
  CHECK(all.route(all.key_of(1)).what == route_kind::send);
  CHECK(all.route(all.key_of(2)).what == route_kind::send);
  CHECK(all.route(all.key_of(3)).what == route_kind::moving);
  all.congested = {};
  all.pass(100);
  CHECK(all.route(all.key_of(3)).what == route_kind::send);
}

TEST_CASE("a host waits 4 s for a sender that has another view, or that is stuck") {
  placed_nodes all = caller_and_two_hosts();
  SUBCASE("it does not reach the new host") { all.broken = {{0, 3}, {3, 0}}; }
  SUBCASE("its workers are stuck") {
    all.congested = {{0, 1}};
    all.members[0].bypass = bypass_level::durable;
  }
  all.add(true);
  all.pass(placement::patience_ms - 200);
  CHECK_FALSE(all.at[1].own_keys().is_sealed());
  all.pass(400);
  CHECK(all.at[1].own_keys().is_sealed());
}

TEST_CASE("a host's wait for a stuck sender begins only when it needs that sender") {
  placed_nodes all = caller_and_two_hosts();
  all.members[0].bypass = bypass_level::durable;
  all.members[0].is_responding = false;
  all.pass(10'000);
  all.congested.insert({0, 1});
  key_list& own = all.at[1].own_keys();
  const std::uint64_t version = own.set("k", key_listing::held);
  all.pass(3'500);
  CHECK(own.confirmed() < version);
  all.pass(1'000);
  CHECK(own.confirmed() >= version);
}

TEST_CASE("callers that cannot reach each other do not delay a hand-over") {
  placed_nodes all = caller_and_two_hosts();
  all.broken = {{0, 3}, {3, 0}};
  all.add(false);
  all.add(true);
  all.pass(200);
  CHECK(all.route(all.key_of(4)).what == route_kind::send);
}

TEST_CASE("only durable keys move without the report of a suspect host") {
  for (const placement_kind kind : {placement_kind::plain_keys, placement_kind::durable_keys}) {
    placed_nodes all = caller_and_two_hosts(kind);
    all.congested = {{0, 1}};
    all.members[1].is_suspect = true;
    all.add(true);
    all.pass(200);
    CHECK((all.route(all.key_of(3)).what == route_kind::send) ==
          (kind == placement_kind::durable_keys));
  }
}

TEST_CASE("senders follow a list of many pages, and confirm each change") {
  placed_nodes all = caller_and_two_hosts();
  key_list& list = all.at[1].own_keys();
  const std::string key = all.key_of(2);
  for (int i = 0; i < 30'000; ++i) list.set("other " + std::to_string(i), key_listing::serving);
  list.set(key, key_listing::serving);
  all.pass(500);
  CHECK(all.route(key).node == 2);
  const std::uint64_t version = list.set(key, key_listing::held);
  CHECK(list.confirmed() < version);
  all.pass(100);
  CHECK(list.confirmed() >= version);
  CHECK(all.route(key).what == route_kind::moving);
  list.set(key, key_listing::gone);
  all.pass(100);
  CHECK(all.route(key).node == 3);
}

TEST_CASE("a sender gets the whole list again from a host that had lost it") {
  placed_nodes all = caller_and_two_hosts();
  const std::string key = all.key_of(2);
  all.at[1].own_keys().set(key, key_listing::held);
  all.pass(100);
  all.broken = {{1, 0}};
  all.congested = {{0, 1}};
  all.at[1].own_keys().set(key, key_listing::gone);
  all.pass(100);
  REQUIRE(all.route(key).what == route_kind::moving);
  all.broken = all.congested = {};
  all.pass(200);
  CHECK(all.route(key).what == route_kind::send);
}

TEST_CASE("two hosts that both hold a key send their transfers to its owner") {
  placed_nodes all = caller_and_two_hosts();
  const std::string key = all.key_of(1);
  for (const std::uint32_t host : {1, 2}) all.at[host].own_keys().set(key, key_listing::held);
  all.pass(300);
  CHECK(all.route(key).what == route_kind::moving);
  for (const std::uint32_t host : {1, 2}) {
    const placement::destination to = all.at[host].route_transfer(key, all.now);
    CHECK(to.what == route_kind::send);
    CHECK(to.node == (host == 1 ? placement::here : 2));
  }
}

TEST_CASE("pauses double up to the shutdown time, and their intervals keep doubling") {
  hand_over move{0, 500};
  std::vector<tick> lengths;
  for (tick now = 0; lengths.size() < 10; move.on_time(now))
    lengths.push_back(move.next_change() - std::exchange(now, move.next_change()));
  CHECK(lengths == std::vector<tick>{100, 400, 200, 800, 400, 1'600, 500, 3'200, 500, 6'400});
}

TEST_CASE("a pause costs a request half of its time at most, and a one-way message 500 ms") {
  hand_over move{0, 5'000};
  for (int i = 0; i < 10; ++i) move.on_time(move.next_change());
  const tick now = move.next_change() - 3'000;
  REQUIRE(move.is_paused());
  move.on_held(now, now + 4'000);
  CHECK(move.next_change() == now + 2'000);
  move.on_held(now, 0);
  CHECK(move.next_change() == now + 500);
}

TEST_CASE("only replicas and durable groups bypass a host, and only if they have another") {
  using enum placement_kind;
  const auto bypasses = [](placement_kind kind, bypass_level level, bool has_role = true) {
    placement_view view = hosts({"a", "b"});
    view.members[0].has_role = has_role;
    view.members[1].bypass = level;
    return placed_node{kind, view}.rules.bypasses(1);
  };
  for (const placement_kind kind :
       {replicas, plain_keys, durable_keys, plain_singleton, durable_singleton}) {
    CHECK(bypasses(kind, bypass_level::replicas) == (kind == replicas));
    CHECK(bypasses(kind, bypass_level::durable) == (kind != plain_keys && kind != plain_singleton));
    CHECK_FALSE(bypasses(kind, bypass_level::durable, false));
  }
}

TEST_CASE("durable requests return from a host that has lost the store") {
  placed_node n{placement_kind::durable_keys, hosts({"a", "b"})};
  CHECK_FALSE(n.rules.bypasses(1));
  n.view.members[1].is_withdrawn = true;
  n.update();
  CHECK(n.rules.bypasses(1));
}
