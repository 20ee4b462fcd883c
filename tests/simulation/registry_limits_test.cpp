// SPDX-License-Identifier: BSD-3-Clause
#include "registry_site.hpp"

#include <coppice/actors/detail/core.hpp>

#include <tuple>

using namespace simulated_trees;
using doctest::Contains;

namespace {

struct contact {
  static constexpr std::string_view name = "chat.contact";
  int number = 0;
  std::vector<ref<>> at;
  static constexpr auto key = &contact::number;
};

constexpr std::size_t limit_bytes = 4'000'000;
const std::string large(2'000, 'x');

doctest::String text_of(const result<done>& outcome) { return refusal_in(outcome).c_str(); }

void limit_memory(registry_site& s, std::size_t node, std::size_t bytes) {
  detail::buffer_budget::of(detail::core_of(s.run[node].system()))->on_reading(bytes, 0);
}
std::size_t bytes_on(registry_site& s, std::size_t node) { return *s.lists(node).memory().sum(); }

}  // namespace

TEST_CASE("a key and a value that are too large are refused, and the old value stays") {
  std::size_t most = 4'096;
  testing::simulation_options options;
  SUBCASE("by default") {}
  SUBCASE("with small messages") { most = (options.limits.message_bytes = 1'024) / 2; }
  registry_site s{options};
  s.start();
  const auto attempt = [&s](const online& value) {
    return text_of(
        s.in(0, s.at[0].first, [&](agent& a) { register_entry(a, s.at[0].people, value); }));
  };
  CHECK(attempt({std::string(256, 'k'), "al"}) == "none");
  CHECK(attempt({std::string(257, 'k'), "al"}) == Contains{"at most 256 bytes; this one has 257"});
  constexpr std::size_t around_user = 9;
  CHECK(attempt({"hall", std::string(most - around_user, 'x')}) == "none");
  CHECK(attempt({"hall", std::string(most - around_user + 1, 'y')}) ==
        Contains{"an encoded value"});
  s.run.advance(20ms);
  CHECK(s.size(1) == 2);
  CHECK(s.hall(1).at(0).back() == 'x');
}

TEST_CASE("an actor has at most 10,000 entries, and follows as many keys") {
  registry_site s;
  s.start();
  CHECK(text_of(s.fill(0, 10'001)) == Contains{"at most 10000 entries"});
  CHECK(s.size(0) == 10'000);
  CHECK(s.fill(0, 1, "replaced"));
  const auto follow = [&s](int count) {
    return s.in(0, s.at[0].second, [&](agent& a) {
      for (int i = 0; i < count; ++i) follow_entries(a, s.at[0].people, std::to_string(i));
    });
  };
  CHECK(text_of(follow(10'001)) == Contains{"at most 10000 keys"});
  CHECK(follow(10'000));
  s.crash(0, s.at[0].first);
  s.crash(0, s.at[0].second);
  s.run.advance(100ms);
  for (std::size_t n = 0; n < 3; ++n) CHECK(bytes_on(s, n) == 0);
}

TEST_CASE("a node has at most 1,000,000 entries in one registry") {
  testing::executor run;
  const people_ref people = run.system().spawn<registry<online>>({.id = "people"});
  const auto fill = [&](int count) {
    return run.ask(run.system().spawn<agent>({.id = "agent"}), act{[&](agent& a) {
                     for (int i = 0; i < count; ++i)
                       register_entry(a, people, {std::to_string(i), ""});
                   }});
  };
  for (int i = 0; i < 100; ++i) REQUIRE(fill(10'000));
  CHECK(text_of(fill(1)) == Contains{"at most 1000000 entries in one registry"});
}

TEST_CASE("entries with refs stay within what the peers can resolve, in all registries together") {
  registry_site s{{.limits = {.remote_addresses = 200}}};
  std::array<registry_ref<contact>, 3> work, home;
  s.more = [&](children& top, site_refs&, std::size_t node) {
    work.at(node) = top.add<registry<contact>>("work");
    home.at(node) = top.add<registry<contact>>("home");
  };
  s.start();
  const auto add = [&s](const registry_ref<contact>& in, int number, const ref<>& who) {
    return s.in(0, s.at[0].first, [&](agent& a) { register_entry(a, in, {number, {who}}); });
  };
  for (int i = 0; i < 100; ++i) REQUIRE(add(work[0], i, s.spawn(0)));
  CHECK(text_of(add(work[0], 100, {})) == Contains{"at most 100 entries"});
  CHECK(text_of(add(home[0], 0, s.spawn(0))) == Contains{"refer to at most 100 actors"});
  CHECK(add(home[0], 0, find_entries(work[0], 1).at(0).value.at.at(0)));
  for (int i = 0; i < 500; ++i) REQUIRE(add(work[0], 0, s.spawn(0)));
  s.run.advance(100ms);
  for (int i = 0; i < 100; ++i) CHECK(find_entries(work[1], i).at(0).value.at.at(0));
  work = home = {};
}

TEST_CASE("the entries of all nodes count towards a quarter of the memory limit") {
  registry_site s;
  s.start();
  for (std::size_t n = 0; n < 3; ++n) limit_memory(s, n, limit_bytes);
  CHECK(text_of(s.fill(0, 1'000, large)) == Contains{"limits.memory_bytes"});
  CHECK(bytes_on(s, 0) <= limit_bytes / 4);
  CHECK(bytes_on(s, 0) > limit_bytes / 5);
  CHECK(s.fill(0, 100, large));  // these replace others
  s.run.advance(100ms);
  CHECK(s.size(1) == s.size(0));
  CHECK(text_of(s.fill(1, 100, large)) == Contains{"limits.memory_bytes"});
  s.crash(0, s.at[0].first);
  s.run.advance(100ms);
  CHECK(s.fill(1, 100, large));
}

TEST_CASE("a node that is full for another reason still has room for a small registry") {
  registry_site s;
  s.start();
  limit_memory(s, 0, limit_bytes);
  detail::core_of(s.run[0].system()).memory = detail::memory_pressure::critical;
  CHECK(s.fill(0, 100));
  CHECK(!s.fill(0, 1'000, large));
  CHECK(bytes_on(s, 0) <= limit_bytes / 16);
}

TEST_CASE("a node without room for a peer's entries still removes them, and catches up later") {
  registry_site s;
  s.start();
  s.enter(0, "al");
  limit_memory(s, 1, limit_bytes);
  s.fill(0, 2'000, large).value();
  s.run.advance(3s);
  CHECK(bytes_on(s, 1) <= limit_bytes / 2);
  CHECK(s.size(2) == 2'001);
  CHECK(s.view(0).problems.at(0).find("memory limit") != std::string::npos);
  CHECK(s.logged("a peer does not list all entries") == 1);
  s.in(0, s.at[0].first, [&s](agent& a) { unregister_entry(a, s.at[0].people, "hall"); }).value();
  s.run.advance(20ms);
  CHECK(s.hall(1).empty());
  limit_memory(s, 1, 0);
  s.run.advance(2s);
  CHECK(s.size(1) == 2'000);
  CHECK(s.view(0).problems.empty());
}

TEST_CASE("a stalled follower gives up its waiting changes for new entries, and crashes") {
  registry_site s;
  s.start();
  limit_memory(s, 0, limit_bytes);
  const people_ref& people = s.at[0].people;
  const ref<act> stalled = s.spawn(0), small = s.spawn(0);
  const auto follow_and_stall = [&](const ref<act>& who, int keys) {
    s.in(0, who, [&](agent& a) {
       for (int i = 0; i < keys; ++i) follow_entries(a, people, std::to_string(i));
     }).value();
    s.in(0, who, [](agent& a) { a.postpone_notices(true); }).value();
  };
  s.fill(0, 250, large).value();
  follow_and_stall(small, 1);
  follow_and_stall(stalled, 250);
  const mirror& healthy = s.follow(0, "0");
  s.crash(0, s.at[0].first);
  s.run.advance(1s);
  CHECK(bytes_on(s, 0) > 250 * large.size());
  CHECK(!s.fill(0, 250, large));
  s.run.advance(2s);
  CHECK(s.fill(0, 250, large));
  for (const ref<act>& who : {stalled, small})
    s.in(0, who, [](agent& a) { a.postpone_notices(false); }).value();
  s.run.advance(100ms);
  CHECK(!s.in(0, stalled, [](agent&) {}));
  CHECK(s.in(0, small, [](agent&) {}));
  CHECK(healthy.users_in("0").size() == 1);
}

TEST_CASE("a process has at most 1,000 registries, and one type for each path") {
  testing::executor run;
  const auto size_of = [&run](const std::string& id) {
    return find_entries(run.system().spawn<registry<online>>({.id = id}), "hall").size();
  };
  for (int i = 0; i < 1'000; ++i) REQUIRE(size_of(std::to_string(i)) == 0);
  CHECK_THROWS_WITH(size_of("more"), Contains{"at most 1000 registries"});
  CHECK_THROWS_WITH(find_entries(run.system().spawn<registry<contact>>({.id = "0"}), 1),
                    Contains{"choose another id"});
}

TEST_CASE("a small registry keeps working beside one that has reached the memory limit") {
  registry_site s;
  people_ref small;
  s.more = [&small](children& top, site_refs&, std::size_t node) {
    if (node == 0) small = top.add<registry<online>>("small");
  };
  s.start();
  limit_memory(s, 0, limit_bytes);
  REQUIRE(!s.fill(0, 10'000));
  CHECK(s.in(0, s.at[0].second, [&](agent& a) { register_entry(a, small, {"hall", large}); }));
}

TEST_CASE("an entry whose ref a peer cannot resolve yet is reported, and listed when it can") {
  registry_site s{{.limits = {.remote_addresses = 200}}};
  std::array<registry_ref<contact>, 3> all;
  s.more = [&all](children& top, site_refs&, std::size_t node) {
    all.at(node) = top.add<registry<contact>>("contacts");
  };
  s.start();
  const auto add = [&](int number, const ref<>& who) {
    s.in(0, s.at[0].first, [&](agent& a) { register_entry(a, all[0], {number, {who}}); }).value();
  };
  std::vector<registry_entry<contact>> kept;  // they use up beta's addresses
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 90; ++i) add(i, s.spawn(0));
    s.run.advance(2s);
    for (int i = 0; i < 90; ++i)
      for (const auto& each : find_entries(all[1], i)) kept.push_back(each);
  }
  CHECK(std::ranges::all_of(kept, [](const auto& each) { return bool{each.value.at.at(0)}; }));
  CHECK(s.lists(1).views().at(0).entries < 90);
  CHECK(s.view(0).problems.at(0).find("limits.remote_addresses") != std::string::npos);
  add(90, {});
  s.run.advance(20ms);
  CHECK(find_entries(all[1], 90).size() == 1);
  kept.clear();
  s.run.advance(15s);
  for (int i = 0; i < 90; ++i) CHECK(find_entries(all[1], i).at(0).value.at.at(0));
  CHECK(s.view(0).problems.empty());
  all = {};
}
