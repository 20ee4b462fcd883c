// SPDX-License-Identifier: BSD-3-Clause
// Degraded modes in a cluster: overrides spread, and a mode reacts to an overload on another node.
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/supervision/mode.hpp>
#include <coppice/supervision/modes/mode_registry_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct get_tips {
  static constexpr std::string_view name = "modes.get_tips";
  using reply = done;
};
class slow_adviser : public actor<get_tips> {
 public:
  task<done> on(const get_tips&) {
    auto thinking = pause(100ms);
    co_await thinking;
    co_return done{};
  }
};

constexpr std::size_t front = 0, back = 1, spare = 2;

/// All nodes declare the mode `basic`. It depends on the group `tips`, which runs on `back`.
struct shop_with_modes {
  explicit shop_with_modes(bool with_group = true) : has_group(with_group) {
    run.start();
    REQUIRE(run.advance_until([this] { return run.all_up(); }, 10s));
  }

  testing::simulation_options options() {
    testing::simulation_options o{.seed = 30, .nodes = {"front", "back", "spare"}};
    o.roles["back"] = {"back"};
    o.on_start = [this](testing::simulated_node& n) {
      const std::size_t i = n.index();
      auto& tree = trees.at(i).emplace(n.system(), "shop", [this, i](children& top) {
        mode_spec spec{.id = "basic", .recover_after = 1s};
        if (has_group) {
          tips.at(i) =
              top.replicas<slow_adviser>({.id = "tips", .role = "back", .max_in_flight = 1});
          spec.when = {tips.at(i)};
        }
        basic.at(i) = top.mode(spec);
        on_at_start.at(i) = is_on(i);
      });
      n.run().run_until_idle();
      n.plant(tree.root());
    };
    o.on_end = [this](testing::simulated_node& n) {
      tips.at(n.index()) = {};
      basic.at(n.index()) = {};
      trees.at(n.index()).reset();
    };
    o.on_log = [this](testing::simulated_node&, const std::string& line) { log.push_back(line); };
    return o;
  }

  bool is_on(std::size_t node) const { return static_cast<bool>(basic.at(node)); }
  bool becomes(std::size_t node, bool on, std::chrono::milliseconds within = 20s) {
    return run.advance_until([&] { return is_on(node) == on; }, within);
  }
  void set(std::size_t node, std::optional<bool> on) {
    REQUIRE(
        run.run_on(node, [on](testing::simulated_node& n) { n.set_mode("basic", on).value(); }));
  }
  void cut_between(std::size_t a, std::size_t b) {
    run.cut(a, b);
    run.cut(b, a);
  }
  /// Five times the group's capacity, from its own node, until `loaded` is reset.
  void overload() {
    loaded = run.run_on(back, [this](testing::simulated_node& n) {
      n.run().begin_ask(tips[back], get_tips{}, 500ms);
    });
    run.after(20ms, [this] {
      if (loaded) overload();
    });
  }
  std::string cause(std::size_t node) {
    return detail::mode_registry::of(detail::core_of(run[node].system())).all().at(0).cause;
  }

  const bool has_group;
  std::array<std::optional<supervised_tree>, 3> trees;
  std::array<ref<get_tips>, 3> tips;
  std::array<mode, 3> basic;
  std::array<bool, 3> on_at_start{};
  std::vector<std::string> log;
  bool loaded = false;
  testing::simulation run{options()};
};

/// Groups are announced with requests, so here the only requests between nodes are mode updates.
struct shop_without_groups : shop_with_modes {
  shop_without_groups() : shop_with_modes(false) {}
};

}  // namespace

TEST_CASE_FIXTURE(shop_with_modes, "an override reaches a node that was down, and survives") {
  run.end(spare, testing::crash::killed);
  set(front, true);
  CHECK(becomes(back, true, 100ms));
  run.end(front, testing::crash::killed);
  run.start(spare);
  CHECK_FALSE(on_at_start[spare]);
  CHECK(becomes(spare, true));

  set(back, std::nullopt);
  run.start(front);
  CHECK(on_at_start[front]);
  CHECK(becomes(front, false));
  run.advance(2s);
  CHECK_FALSE(is_on(back));
  CHECK_FALSE(is_on(spare));
}

TEST_CASE_FIXTURE(shop_with_modes, "an override crosses a partition through a third node") {
  cut_between(front, back);
  set(front, true);
  CHECK(becomes(back, true, 1s));
}

TEST_CASE_FIXTURE(shop_with_modes, "after a partition, all nodes keep the later override") {
  cut_between(spare, front);
  cut_between(spare, back);
  set(spare, false);
  run.advance(1s);
  set(front, true);
  run.advance(15s);
  CHECK_FALSE(is_on(spare));
  run.mend();
  CHECK(becomes(spare, true));
  CHECK(is_on(front));
}

TEST_CASE_FIXTURE(shop_with_modes, "a clock that is ahead does not undo a later override") {
  run[front].run().wall_time(run[front].run().wall_time() + 24h);
  set(front, true);
  REQUIRE(becomes(back, true));
  set(back, false);
  CHECK(becomes(front, false));
}

TEST_CASE_FIXTURE(shop_with_modes, "an overload on another node turns a mode on until it ends") {
  overload();
  REQUIRE(becomes(front, true));
  CHECK(cause(front) == "/shop/tips is overloaded on node back");
  CHECK_FALSE(becomes(front, false, 8s));
  loaded = false;
  CHECK(becomes(front, false, 4s));
}

TEST_CASE_FIXTURE(shop_with_modes, "the problems of a lost node are cleared") {
  overload();
  REQUIRE(becomes(front, true));
  SUBCASE("at once if it was killed") {
    run.end(back, testing::crash::killed);
    CHECK(becomes(front, false, 3s));
  }
  SUBCASE("after a few seconds if it is silent") {
    run.stall(back, 60s);
    CHECK(becomes(front, false, 7s));
  }
}

TEST_CASE_FIXTURE(shop_without_groups,
                  "a node without the actor, as of an older release, is quiet") {
  run.run_on(spare, [](testing::simulated_node& n) {
    n.system().stop(detail_ref::make<ref<>>(detail::spawned(n.system(), "coppice.modes").get()));
  });
  run.advance(2s);
  CHECK(run[front].cluster().traffic().asks_sent == 0);
  log.clear();
  set(front, true);
  run.advance(35s);

  CHECK(is_on(back));
  CHECK_FALSE(is_on(spare));
  CHECK(run[front].cluster().traffic().asks_sent == 1);
  for (const std::string& line : log) CHECK_MESSAGE(line.find("basic") != std::string::npos, line);
  for (const std::size_t node : {front, back, spare}) {
    CHECK(run[node].system().dead_letters() == dead_letter_counts{});
    CHECK(run[node].cluster().traffic().denied + run[node].cluster().traffic().malformed == 0);
  }
}
