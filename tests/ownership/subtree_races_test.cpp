// SPDX-License-Identifier: BSD-3-Clause
// Owned subtrees start, crash and stop on many threads at once.
#include "eventually.hpp"

#include <coppice/actors/outside.hpp>
#include <coppice/supervision/spawn_subtree.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <random>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct census {
  std::atomic<int> alive{0}, started{0}, orphans{0}, finished{0};
};
/// A subtree's cells keep it among their arguments, so its owners show whether they are freed.
using census_ptr = std::shared_ptr<census>;

struct fail_now {};
struct hire {
  using reply = ref<fail_now>;
};
enum class deed : std::uint8_t { crash_leaf, kill_tree, replace_tree, grow, crash, stop, count };
struct command {
  std::string id;
  deed what = deed::grow;
  static constexpr auto key = &command::id;
  using reply = done;
};

class leaf : public actor<fail_now> {
 public:
  leaf(census_ptr all, std::weak_ptr<int> parent, hire = {})
      : all_(std::move(all)), parent_(std::move(parent)) {
    ++all_->alive, ++all_->started;
  }
  ~leaf() {
    if (parent_.expired()) ++all_->orphans;
    --all_->alive;
  }
  void on(const fail_now&) { throw std::runtime_error{"boom"}; }

 private:
  const census_ptr all_;
  const std::weak_ptr<int> parent_;
};

class racing_owner : public actor<command> {
 public:
  explicit racing_owner(census_ptr all) : all_(std::move(all)) { plant(); }
  done on(const command& c) {
    switch (c.what) {
      case deed::crash_leaf: send(leaf_, fail_now{}); break;
      case deed::kill_tree: exit(top_, exit_reason::kill()); break;
      case deed::replace_tree: stop_child(*this, "t"), plant(); break;
      case deed::grow: ask(pool_, hire{}, 1min).then([](const result<ref<fail_now>>&) {}); break;
      case deed::crash: throw std::runtime_error{"boom"};
      default: stop();
    }
    return {};
  }

 private:
  void plant() {
    const std::weak_ptr<int> me = life_;
    spawn_subtree(*this, "t", [&](children& t) {
      top_ = t.strategy(one_for_all).intensity(1, 1s).self();
      leaf_ = t.subtree("nested", [&](children& s) { return s.add<leaf>("a", all_, me); });
      leaf_ = t.guard("guard", leaf_);
      t.supervise("later", [all = all_, me](children& s) { s.add<leaf>("b", all, me); });
      pool_ = t.dynamic<leaf, hire>("pool", all_, me);
    }).value();
  }

  const census_ptr all_;
  const std::shared_ptr<int> life_ = std::make_shared<int>();
  supervisor_ref top_;
  ref<fail_now> leaf_;
  ref<hire> pool_;
};

struct baton {
  int hops = 0;
};
class runner : public actor<baton> {
 public:
  explicit runner(ref<baton> next) : next_(std::move(next)) {}
  void on(const baton& x) { send(next_, x); }

 private:
  const ref<baton> next_;
};
/// Sends a message down its subtree, which sends it back, until its hops are used up.
class relay_owner : public actor<command, baton> {
 public:
  explicit relay_owner(census* all) : all_(*all) {
    const auto build = [this](children& t) {
      const auto last = t.subtree("s", [this](children& s) { return s.add<runner>("a", self()); });
      return t.add<runner>("b", t.guard("guard", last));
    };
    first_ = spawn_subtree(*this, "t", build).value();
  }
  done on(const command&) { return on(baton{3}), done{}; }
  void on(const baton& x) {
    if (x.hops == 0) ++all_.finished;
    else send(first_, baton{x.hops - 1});
  }

 private:
  census& all_;
  ref<baton> first_;
};

}  // namespace

TEST_CASE("subtrees that race with their parents end before them, and leave nothing behind") {
  const auto all = std::make_shared<census>();
  {
    actor_runtime system{{.workers = 8}};
    ref<command> owners;
    supervised_tree tree{
        system, "app", [&](children& top) {
          owners = top.keyed<racing_owner>(
              {.id = "owners", .child = {.backoff = {1ms, 1ms, 1'000}}, .capacity = 6}, all);
        }};
    REQUIRE(tree.wait_until_up(1min));
    std::vector<std::jthread> callers;
    for (unsigned seed = 1; seed <= 3; ++seed)
      callers.emplace_back([&, random = std::minstd_rand{seed}]() mutable {
        for (int i = 0; i < 500; ++i) {
          const auto what = static_cast<deed>(random() % static_cast<unsigned>(deed::count));
          (void)outside{system}.ask(owners, command{std::to_string(random() % 8), what}, 1min);
          if (i % 50 == 0) (void)tree.snapshot(100ms);
        }
      });
    callers.clear();
    CHECK(tree.stop(1min).value().clean());
    CHECK(all->alive == 0);
    CHECK(all->started > 100);
    CHECK(all->orphans == 0);
  }
  CHECK(all.use_count() == 1);
}

TEST_CASE("a full group on eight workers evicts no parent whose subtree has its message") {
  census all;
  actor_runtime system{{.workers = 8}};
  ref<command> owners;
  supervised_tree tree{system, "app", [&](children& top) {
                         owners = top.keyed<relay_owner>({.id = "owners", .capacity = 1}, &all);
                       }};
  REQUIRE(tree.wait_until_up(1min));
  constexpr int commands = 300;
  for (int i = 0; i < commands; ++i)
    REQUIRE(tools::eventually(
        [&] { return outside{system}.ask(owners, command{std::to_string(i)}, 1min).has_value(); },
        {.interval = 0ms}));
  CHECK(tools::eventually([&] { return all.finished == commands; }));
  CHECK(tree.stop(1min).value().clean());
}

TEST_CASE("a snapshot shows a subtree below its parent, and a path finds its supervisors") {
  census all;
  actor_runtime system{{.workers = 2}};
  supervised_tree tree{system, "app", [&](children& top) { top.add<relay_owner>("p", &all); }};
  REQUIRE(tree.wait_until_up(1min));
  REQUIRE(tools::eventually_contains([&] { return to_json(tree.snapshot(1min)); },
                                     R"({"path":"/app/p/t/s/a")"));
  const tree_node subtree = tree.snapshot(1min).children.at(0).children.at(0);
  CHECK(subtree.kind == "one_for_one");
  CHECK(subtree.children.size() == 3);
  CHECK(tree.find("/app/p/t/s", 1min).value().path() == "/app/p/t/s");
  CHECK(tree.stop(1min).value().clean());
}
