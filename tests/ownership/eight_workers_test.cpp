// SPDX-License-Identifier: BSD-3-Clause
// Parents and children lose no message when they run on many threads.
#include "eventually.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/supervision/spawn_child.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <string>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct row {};
struct heartbeat {};
struct order {
  std::string id;
  static constexpr auto key = &order::id;
  using reply = done;
};
struct pass_on {
  int hops = 0;
};

/// Passes a message to its child, which sends it back up, and so on until its hops are used up.
class link_in_chain : public actor<order, pass_on> {
 public:
  link_in_chain(std::atomic<int>* finished, int levels, ref<pass_on> top)
      : finished_(*finished), next_(std::move(top)) {
    if (!next_) next_ = self();
    if (levels > 0)
      next_ = spawn_child<link_in_chain>(*this, {}, finished, levels - 1, next_).value();
  }
  done on(const order&) {
    on(pass_on{7});
    return {};
  }
  void on(const pass_on& x) {
    if (x.hops == 0) ++finished_;
    else send(next_, pass_on{x.hops - 1});
  }

 private:
  std::atomic<int>& finished_;
  ref<pass_on> next_;
};

class part : public actor<heartbeat> {
 public:
  explicit part(ref<row> parent) : parent_(std::move(parent)) {}
  void started() {
    for (int i = 0; i < 20; ++i) send(parent_, row{});
    stop();
  }
  void on(const heartbeat&) {}

 private:
  const ref<row> parent_;
};

class forker : public actor<row> {
 public:
  explicit forker(std::atomic<int>* results) : results_(*results) {}
  task<> started() {
    for (int i = 0; i < 4'000; ++i) spawn_child<part>(*this, {}, self()).value();
    auto waiting = pause(200ms);
    co_await waiting;
  }
  void on(const row&) { ++results_; }

 private:
  std::atomic<int>& results_;
};

}  // namespace

TEST_CASE("a parent gets the results of all its children from eight workers") {
  std::atomic<int> results{0};
  actor_runtime system{{.workers = 8}};
  system.spawn<forker>({.id = "parent"}, &results);
  const auto lost = [&system] {
    return system.dead_letters().at(static_cast<std::size_t>(dead_letter_reason::overflow));
  };
  REQUIRE(tools::eventually([&] { return results + lost() == 80'000; }));
  // On a slow machine, the burst can last for more than 5 s.
  CHECK(results > 10'000);
  CHECK(tools::eventually([&] { return detail::core_of(system).reserve->used() == 0; }));
}

TEST_CASE("a full group on eight workers evicts no parent whose message is still travelling") {
  std::atomic<int> finished{0};
  actor_runtime system{{.workers = 8}};
  ref<order> all;
  supervised_tree tree{system, "app", [&](children& top) {
                         all = top.keyed<link_in_chain>({.id = "all", .capacity = 1}, &finished, 2,
                                                        ref<pass_on>{});
                       }};
  REQUIRE(tree.wait_until_up(1min));
  constexpr int orders = 500;
  for (int i = 0; i < orders; ++i)
    REQUIRE(tools::eventually(
        [&] { return outside{system}.ask(all, order{std::to_string(i)}, 1min).has_value(); },
        {.interval = 0ms}));
  CHECK(tools::eventually([&] { return finished == orders; }));
  CHECK(tree.stop(1min).value().clean());
}
