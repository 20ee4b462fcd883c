// SPDX-License-Identifier: BSD-3-Clause
// Parents and owned children whose handlers block.
#include "eventually.hpp"
#include "puppet.hpp"

#include <coppice/supervision/spawn_child.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <mutex>

using namespace coppice;
using namespace puppets;

namespace {

struct threaded_family : supervision_observer {
  threaded_family() { REQUIRE(tree.wait_until_up(1min)); }
  ~threaded_family() override { is_released = true; }

  void on_stuck(const std::string& path) noexcept override {
    const std::lock_guard lock{mutex};
    stuck = path;
  }
  puppet::address spawn(const puppet::address& by, const spawn_child_options& options) {
    puppet::address made;
    out.ask(by, act{[&](puppet& me) { made = spawn_child<puppet>(me, options).value(); }}, 1min)
        .value();
    return made;
  }
  void block(const puppet::address& actor) {
    out.send(actor, act{[this](puppet& me) {
               const std::stop_callback on_stop{me.stop_token(), [this] { was_told = true; }};
               is_blocked = true;
               tools::eventually([this] { return is_released.load(); }, {.limit = 5min});
             }});
    REQUIRE(tools::eventually([this] { return is_blocked.load(); }));
  }

  std::atomic<bool> is_blocked{false}, is_released{false}, was_told{false};
  std::mutex mutex;
  std::string stuck;
  puppet::address parent;
  actor_runtime home{{.workers = 2}};
  outside out{home};
  supervised_tree tree{home, "app",
                       [this](children& top) {
                         top.spec().stuck_limit = 100ms;
                         parent = top.add<puppet>({.id = "p", .own_thread = true});
                       },
                       this};
};

}  // namespace

TEST_CASE("children restart and are listed while their parent blocks") {
  threaded_family f;
  const auto child =
      f.spawn(f.parent, {.id = "c", .restart = permanent, .backoff = {.initial_delay = 5ms}});
  f.block(f.parent);
  f.out.send(child, act{boom});
  CHECK(f.out.ask(child, echo{}, 1min));
  const tree_node shown = f.tree.snapshot(1min).children.at(0);
  CHECK(shown.kind == "puppets::puppet");
  CHECK(shown.children.at(0).restarts == 1);
  CHECK(f.out.ask(f.tree.find("/app/p", 1min).value(), which_child{"c"}, 1min));
  f.is_released = true;
  CHECK(f.tree.stop(1min));
}

TEST_CASE("a stuck descendant is named, and its killed ancestor is not replaced") {
  threaded_family f;
  f.block(f.spawn(f.spawn(f.parent, {.id = "c"}), {.id = "g", .own_thread = true}));
  f.out.exit(f.parent, exit_reason::kill());
  CHECK(tools::eventually([&] { return f.was_told.load(); }));
  CHECK(f.tree.snapshot(1min).children.at(0).incarnation == 1);
  f.out.exit(f.tree.root(), exit_reason::kill());
  CHECK(tools::eventually_equals(
      [&] {
        const std::lock_guard lock{f.mutex};
        return f.stuck;
      },
      "/app/p/c/g"));
  f.is_released = true;
  CHECK(f.tree.wait_until_ended(1min));
}

TEST_CASE("all children that a handler has spawned start while it blocks its worker") {
  threaded_family f;
  const auto first = f.spawn(f.parent, {}), second = f.spawn(f.parent, {});
  f.block(first);  // so that no worker steals the children while they are spawned
  std::atomic<int> started{0};
  bool have_started = false;
  const act spawn_and_block{[&](puppet& me) {
    for (int i = 0; i < 100; ++i)
      spawn_child<puppet>(me, {}, hooks{.constructor = [&](puppet&) { ++started; }}).value();
    f.is_released = true;
    have_started = tools::eventually([&] { return started == 100; });
  }};
  REQUIRE(f.out.ask(second, spawn_and_block, 5min));
  CHECK(have_started);
}

TEST_CASE(
    "children that end or crash while their parent spawns many more are removed or restarted") {
  threaded_family f;
  const auto owner = f.spawn(f.parent, {});
  std::atomic<int> ran{0};
  const auto spawn_short_lived = [&](puppet& me) {
    ran = 0;
    for (int i = 0; i < 1'000; ++i)
      me.send(spawn_child<puppet>(me, {}).value(), act{[&](puppet& child) {
                child.stop();
                ++ran;
              }});
    return tools::eventually([&] { return ran == 1'000; });
  };
  const act spawn_in_bursts{[&](puppet& me) {
    CHECK(spawn_short_lived(me));
    const auto lasting = spawn_child<puppet>(me, {.restart = permanent}).value();
    me.send(lasting, act{boom});
    CHECK(tools::eventually([&] { return detail_ref::get(lasting)->incarnation() == 2; }));
    CHECK(spawn_short_lived(me));
  }};
  REQUIRE(f.out.ask(owner, spawn_in_bursts, 5min));
  CHECK(tools::eventually([&] { return detail_ref::get(owner)->owned_count() == 1; }));
  CHECK(f.tree.stop(1min));
}
