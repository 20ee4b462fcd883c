// SPDX-License-Identifier: BSD-3-Clause
// The rules of `placement` that the simulations do not reach: its limits, and earlier releases.
#include <coppice/supervision/groups/placement_private.hpp>

#include <doctest/doctest.h>

#include <string>
#include <string_view>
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
  void update() {
    rules.on_view(view, now);
    rules.on_flushed(now);
  }
  void pass(tick time) {
    for (const tick end = now + time; now < end;) rules.on_time(now += placement::poll_ms);
  }
  void agree() {
    for (placement_member& m : view.members) m.state = {.view = rules.view(), .is_sealed = true};
    update();
    rules.on_kept_keys({}, now);
  }
  std::string key_of(std::uint32_t node) {
    for (int i = 0;; ++i)
      if (std::string key = std::to_string(i); rules.owner_of(key, now) == node) return key;
  }
  route_kind route(const std::string& key) { return rules.route(key, now).what; }

  tick now = 1;
  placement_view view;
  placement rules;
};

}  // namespace

TEST_CASE("a new group waits 3 s for a silent peer, without its own pauses") {
  placement_view alone = hosts({"a"});
  alone.has_met_peers = false;
  placed_node n{placement_kind::plain_keys, alone};
  n.rules.on_time(n.now += 60'000);
  n.pass(2'500);
  CHECK(n.route("x") == route_kind::meeting);
  n.pass(500);
  n.rules.on_flushed(n.now);
  n.rules.on_kept_keys({}, n.now);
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

TEST_CASE("a member that keeps restarting does not prolong a disagreement") {
  placed_node n{placement_kind::plain_keys, hosts({"a", "b"})};
  n.view.members.push_back({2, "caller"});
  for (int restart = 0; restart < 5; ++restart) {
    ++n.view.members[2].epoch;
    n.update();
    n.pass(2'000);
  }
  CHECK(n.rules.may_release());
  CHECK(n.rules.state().is_divided);
  n.agree();
  CHECK(n.rules.state().is_divided);  // the next restart may end this agreement at once
  CHECK(n.rules.needs_time());
  n.pass(200);
  CHECK_FALSE(n.rules.state().is_divided);
  CHECK_FALSE(n.rules.needs_time());
}

TEST_CASE("divided members act after 1 s, however often their view changes") {
  placed_node n{placement_kind::plain_keys, hosts({"a", "b"})};
  n.agree();
  n.view.members[1].state.is_divided = true;
  for (int restart = 0; restart < 10; ++restart) {
    ++n.view.members[1].epoch;
    n.update();
    CHECK_FALSE(n.rules.may_release());
    n.pass(100);
  }
  CHECK(n.rules.may_release());
}

TEST_CASE("only the keys that move wait for a member that disagrees, and only for a time") {
  placed_node n{placement_kind::plain_keys, hosts({"a", "b"})};
  n.agree();
  n.view.members.push_back({2, "c", 1, true});
  tick limit = placement::patience_ms;
  SUBCASE("it is up") {}
  SUBCASE("it is suspect") {
    n.view.members[1].is_suspect = true;
    limit *= 4;
  }
  n.update();
  n.pass(limit - 200);
  CHECK(n.route(n.key_of(0)) == route_kind::send);
  CHECK(n.route(n.key_of(1)) == route_kind::send);
  CHECK(n.route(n.key_of(2)) == route_kind::moving);
  n.pass(300);
  n.rules.on_kept_keys({}, n.now);
  CHECK(n.route(n.key_of(2)) == route_kind::send);
}

TEST_CASE("all moving keys wait while a host keeps more of them than it can list") {
  placed_node n{placement_kind::plain_keys, hosts({"a", "b"})};
  n.agree();
  n.view.members.push_back({2, "c", 1, true});
  n.update();
  for (placement_member& m : n.view.members) m.state = {.view = n.rules.view(), .is_sealed = true};
  n.update();
  const std::string key = n.key_of(2);
  std::vector<std::string_view> kept(placement::max_kept_keys + 1, "another key");
  n.rules.on_kept_keys(kept, n.now);
  CHECK(n.rules.state().kept.empty());
  CHECK(n.route(key) == route_kind::moving);
  kept.pop_back();
  n.rules.on_kept_keys(kept, n.now);
  CHECK(n.route(key) == route_kind::send);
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
  CHECK(n.rules.has_lost_host());
}
