// SPDX-License-Identifier: BSD-3-Clause
// Six nodes in three zones, with every kind of group, lose a whole zone.
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <array>
#include <optional>
#include <set>
#include <string>
#include <utility>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct visit_count {
  int visits = 0;
};
struct visit_receipt {
  std::size_t node = 0;
  int visits = 0;
};
struct zone_visit {
  static constexpr std::string_view name = "zone.visit";
  static constexpr bool idempotent = true;
  std::string page;
  static constexpr auto key = &zone_visit::page;
  using reply = visit_receipt;
};

class plain_page : public actor<zone_visit> {
 public:
  explicit plain_page(std::size_t node) : node_(node) {}
  visit_receipt on(const zone_visit&) { return {node_, ++visits_}; }

 private:
  std::size_t node_;
  int visits_ = 0;
};

class durable_page : public durable<visit_count, zone_visit> {
 public:
  explicit durable_page(std::size_t node) : node_(node) {}
  visit_receipt on(const zone_visit&) { return {node_, ++change().visits}; }

 private:
  std::size_t node_;
};

/// Zone `z` has the nodes `2 * z` and `2 * z + 1`. Only the second runs replicas.
class three_zones {
 public:
  static constexpr std::size_t size = 6;
  static constexpr std::size_t zone_of(std::size_t node) { return node / 2; }

  struct groups {
    ref<zone_visit> replicas, plain_keys, durable_keys, plain_singleton, durable_singleton;
  };

 private:
  testing::memory_store store_;
  std::array<std::optional<supervised_tree>, size> trees_;

 public:
  explicit three_zones(std::uint64_t seed)
      : run{{.seed = seed,
             .nodes = {"a1", "a2", "b1", "b2", "c1", "c2"},
             .on_start = [this](testing::simulated_node& node) { start(node); },
             .on_end =
                 [this](testing::simulated_node& node) {
                   at[node.index()] = {};
                   trees_[node.index()].reset();
                 },
             .roles = {{"a2", {"worker"}}, {"b2", {"worker"}}, {"c2", {"worker"}}},
             .zones =
                 {{"a1", "a"}, {"a2", "a"}, {"b1", "b"}, {"b2", "b"}, {"c1", "c"}, {"c2", "c"}}}} {}

  void start_missing_nodes() {
    run.start();
    REQUIRE(run.advance_until([this] { return run.all_up(); }, 30s));
    run.advance(5s);
  }
  void power_off(std::size_t zone) {
    for (const std::size_t node : {2 * zone, 2 * zone + 1})
      run.end(node, testing::crash::powered_off);
  }
  visit_receipt visit(std::size_t from, ref<zone_visit> groups::*group, std::string page = "home") {
    auto asked = run[from].run().begin_ask(at[from].*group, zone_visit{std::move(page)}, 30s);
    run.advance_until([&asked] { return asked.ready(); }, 31s);
    return asked.take().value();
  }

  std::array<groups, size> at;
  testing::simulation run;

 private:
  void start(testing::simulated_node& node) {
    const std::size_t i = node.index();
    store_.connect(node);
    const supervised_tree& tree =
        trees_[i].emplace(node.system(), "site", [this, i](children& top) {
          at[i] = {top.replicas<plain_page>({.id = "replicas", .role = "worker"}, i),
                   top.keyed<plain_page>("plain_keys", i),
                   top.keyed<durable_page>("durable_keys", i),
                   top.singleton<plain_page>("plain_singleton", i),
                   top.singleton<durable_page>("durable_singleton", i)};
        });
    node.run().run_until_idle();
    node.plant(tree.root());
  }
};

}  // namespace

TEST_CASE("two zones serve every kind of group without the third, and prefer their own replicas") {
  using groups = three_zones::groups;
  constexpr int pages = 12;
  for (std::size_t lost = 0; lost < 3; ++lost) {
    CAPTURE(lost);
    three_zones site{lost};
    int rounds = 0;
    // Returns the zones that have answered.
    const auto visit_all_from = [&](std::size_t caller) {
      CAPTURE(caller);
      ++rounds;
      std::set<std::size_t> zones;
      const auto note = [&zones](const visit_receipt& receipt) {
        zones.insert(three_zones::zone_of(receipt.node));
        return receipt;
      };
      for (int page = 0; page < pages; ++page) {
        CHECK(note(site.visit(caller, &groups::durable_keys, std::to_string(page))).visits ==
              rounds);
        note(site.visit(caller, &groups::plain_keys, std::to_string(page)));
        CHECK(three_zones::zone_of(site.visit(caller, &groups::replicas).node) ==
              three_zones::zone_of(caller));
      }
      CHECK(note(site.visit(caller, &groups::durable_singleton)).visits == rounds);
      note(site.visit(caller, &groups::plain_singleton));
      return zones;
    };
    site.start_missing_nodes();
    REQUIRE(visit_all_from(2 * lost).contains(lost));

    site.power_off(lost);
    std::set<std::size_t> singleton_nodes;
    for (std::size_t caller = 0; caller < three_zones::size; ++caller) {
      if (three_zones::zone_of(caller) == lost) continue;
      CHECK_FALSE(visit_all_from(caller).contains(lost));
      singleton_nodes.insert(site.visit(caller, &groups::plain_singleton).node);
    }
    CHECK(singleton_nodes.size() == 1);

    // The zone's first node returns alone, so it must use the replicas of another zone.
    site.run.start(2 * lost);
    CHECK(three_zones::zone_of(site.visit(2 * lost, &groups::replicas).node) != lost);
    site.start_missing_nodes();
    visit_all_from(2 * lost);
  }
}
