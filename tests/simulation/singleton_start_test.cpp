// SPDX-License-Identifier: BSD-3-Clause
// A singleton that cannot start on one node is tried on the others.
#include <coppice/actors/delegate.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/spawn_subtree.hpp>

#include <stdexcept>

#include "ledger.hpp"
#include "three_trees.hpp"

using namespace simulated_ledger;

namespace {

struct machines {
  void start_on(std::size_t node) {
    ++attempts;
    if (node != working) throw std::runtime_error{"the device is missing"};
  }
  std::size_t working;
  int attempts = 0, nudges = 0;
  std::array<int, 3> last_from{};  ///< by node
};
struct location {
  std::size_t node = 0;
};
struct locate {
  static constexpr std::string_view name = "test.locate";
  using reply = location;
};
struct nudge {
  static constexpr std::string_view name = "test.nudge";
  std::size_t from = 0;
  int number = 0;
};
template <class Base>
class driver : public Base {
 public:
  driver(machines* all, std::size_t node) : all_(all), node_(node) {}
  void started() { all_->start_on(node_); }
  location on(const locate&) { return {node_}; }
  void on(const nudge& n) {
    ++all_->nudges;
    CHECK(std::exchange(all_->last_from.at(n.from), n.number) < n.number);
  }

 private:
  machines* all_;
  std::size_t node_;
};

class tree_driver : public actor<locate, nudge> {
 public:
  tree_driver(machines* all, std::size_t node, retry_options retries = no_backoff) {
    spawn_subtree(*this, "healthy", [](children&) {}).value();
    device_ = spawn_subtree(*this, "device", [&](children& tree) {
                return tree.add<driver<actor<locate, nudge>>>(
                    child_options{.id = "driver", .backoff = retries}, all, node);
              }).value();
  }
  void on(const locate& l, reply_slot<location> slot) {
    delegate(*this, device_, l, std::move(slot));
  }
  void on(const nudge& n) { send(device_, n); }

 private:
  ref<locate, nudge> device_;
};

class outer_driver : public actor<locate, nudge> {
 public:
  outer_driver(machines* all, std::size_t node) {
    const auto build = [&](children& tree) { return tree.add<tree_driver>("inner", all, node); };
    inner_ = spawn_subtree(*this, "tree", build).value();
  }
  void on(const locate& l, reply_slot<location> slot) {
    delegate(*this, inner_, l, std::move(slot));
  }
  void on(const nudge& n) { send(inner_, n); }

 private:
  ref<locate, nudge> inner_;
};

struct workshop {
  using builder = std::function<ref<locate, nudge>(children&, machines*, std::size_t node)>;

  workshop(std::size_t working, const builder& build)
      : all{working},
        l{1, {"alpha", "beta", "gamma"}, [this, build](testing::simulated_node& n, children& top) {
            refs[n.index()] = build(top, &all, n.index());
          }} {}
  workshop(bool with_state, std::size_t working)
      : workshop{working, [with_state](children& top, machines* of, std::size_t node) {
                   return with_state
                              ? top.singleton<driver<durable<location, locate, nudge>>>("driver",
                                                                                        of, node)
                              : top.singleton<driver<actor<locate, nudge>>>("driver", of, node);
                 }} {}

  void check_served() {
    for (std::size_t at = 0; at < 3; ++at) {
      auto asked = l.run[at].run().begin_ask(refs[at], locate{}, 15s);
      l.run.advance_until([&] { return asked.answered(); }, 16s);
      CHECK(asked.take().value().node == all.working);
    }
  }

  machines all;
  ref<locate, nudge> refs[3];
  ledger l;
};

}  // namespace

TEST_CASE("a singleton moves to the one node where it starts, with its requests, and stays") {
  for (const bool with_state : {false, true})
    for (std::size_t working = 0; working < 3; ++working) {
      CAPTURE(with_state);
      CAPTURE(working);
      workshop w{with_state, working};
      w.check_served();
      const int attempts = w.all.attempts;
      w.l.run.advance(15s);
      CHECK(w.all.attempts == attempts);
    }
}

TEST_CASE("a singleton that started nowhere starts on whichever node is repaired") {
  for (std::size_t repaired = 0; repaired < 3; ++repaired) {
    CAPTURE(repaired);
    workshop w{repaired == 1, 3};
    w.l.run.advance(12s);
    w.all.working = repaired;
    w.l.run.advance(20s);
    w.check_served();
  }
}

TEST_CASE("a singleton also moves on if a subtree that it spawns at its start cannot start") {
  for (std::size_t working = 0; working < 3; ++working) {
    CAPTURE(working);
    workshop w{working, [](children& top, machines* all, std::size_t node) {
                 return top.singleton<tree_driver>("driver", all, node);
               }};
    w.l.run.advance(20s);
    w.check_served();
    const int attempts = w.all.attempts;
    w.l.run.advance(15s);
    CHECK(w.all.attempts == attempts);
  }
}

TEST_CASE("a preferred node that cannot start a singleton passes on its messages in order") {
  const auto rank_of = [](std::size_t node) {
    return group_options{.id = "driver", .rank = static_cast<std::uint32_t>(node)};
  };
  workshop::builder build = [&](children& top, machines* all, std::size_t node) {
    return top.singleton<driver<actor<locate, nudge>>>(rank_of(node), all, node);
  };
  int may_lose = 0;
  SUBCASE("a plain one") {}
  SUBCASE("a durable one") {
    build = [&](children& top, machines* all, std::size_t node) {
      return top.singleton<driver<durable<location, locate, nudge>>>(rank_of(node), all, node);
    };
  }
  SUBCASE("one whose subtree fails at once") {
    may_lose = 3;  // what it has handled before the first failure is in the tree's mailboxes
    build = [&](children& top, machines* all, std::size_t node) {
      return top.singleton<tree_driver>(rank_of(node), all, node);
    };
  }
  workshop w{1, build};
  w.l.run.advance(10s);
  w.l.run.shut_down(0);
  w.l.run.advance(10s);
  w.l.run.start(0);
  w.l.run.advance(500ms);
  const int attempts = w.all.attempts;
  std::vector<testing::executor::question<locate>> asked;
  for (int i = 0; i < 200; ++i) {
    for (std::size_t from = 0; from < 3; ++from)
      w.l.run.run_on(from, [&](testing::simulated_node& n) {
        asked.push_back(n.run().begin_ask(w.refs[from], locate{}, 1min));
        n.run().send(w.refs[from], nudge{from, i + 1});
      });
    w.l.run.advance(30ms);
  }
  w.l.run.advance(10s);
  CHECK(w.all.attempts > attempts + 2);
  CHECK(w.all.nudges >= 600 - may_lose);
  int answered = 0;
  for (auto& each : asked)
    if (const auto reply = each.take(); reply && reply->node == 1) ++answered;
  CHECK(answered >= 600 - may_lose);
}

TEST_CASE("a singleton moves on if its tree starts, but an actor of it never does") {
  workshop::builder build;
  SUBCASE("that actor has a backoff") {
    build = [](children& top, machines* all, std::size_t node) {
      return top.singleton<tree_driver>("driver", all, node, retry_options{});
    };
  }
  SUBCASE("it is in a further subtree, so that the whole tree keeps giving up") {
    build = [](children& top, machines* all, std::size_t node) {
      return top.singleton<outer_driver>("driver", all, node);
    };
  }
  for (std::size_t working = 0; working < 3; ++working) {
    CAPTURE(working);
    workshop w{working, build};
    w.l.run.advance(30s);
    w.check_served();
  }
}

TEST_CASE("a tree whose actor with a backoff starts nowhere ends up on its preferred node") {
  workshop w{3, [](children& top, machines* all, std::size_t node) {
               return top.singleton<tree_driver>(
                   group_options{.id = "driver", .rank = static_cast<std::uint32_t>(node)}, all,
                   node, retry_options{100ms, 1s, 1'000});
             }};
  w.l.run.advance(60s);
  w.all.working = 0;
  w.l.run.advance(2s);
  const int attempts = w.all.attempts;
  w.check_served();
  CHECK(w.all.attempts == attempts);
}

TEST_CASE("two nodes that keep restarting do not keep a plain singleton from a third") {
  bool has_ranks = true;
  SUBCASE("they are preferred") {}
  SUBCASE("all ranks are equal") { has_ranks = false; }
  machines all{0};
  simulated_trees::three_trees<ref<locate>> c{
      {}, true, [&](children& top, ref<locate>& own, std::size_t node) {
        const group_options spec{.id = "single", .rank = has_ranks && node == 2 ? 1U : 0U};
        own = top.singleton<driver<actor<locate>>>(spec, &all, all.working);
      }};
  c.start();
  c.run.advance(8s);
  std::vector<testing::executor::question<locate>> asked;
  for (std::size_t turn = 1; turn < 24; ++turn) {
    c.run.end(turn % 2, testing::crash::powered_off);
    c.run.advance(500ms);
    c.run.start(turn % 2);
    c.run.advance(1250ms);
    if (turn >= 12) asked.push_back(c.begin(2, c.at[2], locate{}));
  }
  c.run.advance(100ms);
  for (const auto& each : asked) CHECK(each.answered());
}
