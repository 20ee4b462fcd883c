// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/queue/outbox/relay_private.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "planted_fault.hpp"

namespace groups_tools {

using namespace std::chrono_literals;

/// A store whose commits wait until a test lets them through, or fails them.
struct held_store {
  struct commit_slot {
    coppice::store::change what;
    coppice::reply_slot<coppice::store::written> slot;
  };

  std::size_t waiting() const { return commits.size(); }
  void write_next() {
    commit_slot c = std::move(commits.front());
    commits.pop_front();
    c.slot.answer(all.write(c.what));
    go_on();
  }
  void fail_next(coppice::errc how = coppice::errc::failed) {
    commit_slot c = std::move(commits.front());
    commits.pop_front();
    c.slot.answer(coppice::error{how, "the disk has gone, or is full"});
    go_on();
  }
  void write_always() {
    holds = false;
    while (!commits.empty()) write_next();
  }
  /// Looks wait behind commits, as in any engine.
  void go_on() {
    while (commits.empty() && !looks.empty()) {
      auto next = std::move(looks.front());
      looks.pop_front();
      next.second.answer(all.read(next.first));
    }
  }

  coppice::store::table all;
  bool holds = true;
  std::deque<commit_slot> commits;
  std::deque<std::pair<coppice::store::look, coppice::reply_slot<coppice::store::record>>> looks;
};

class held_engine : public coppice::actor<coppice::store::change, coppice::store::look> {
 public:
  explicit held_engine(held_store* of) : of_(of) {}
  void on(coppice::store::change c, coppice::reply_slot<coppice::store::written> slot) {
    if (!of_->holds) return slot.answer(of_->all.write(c));
    of_->commits.push_back({std::move(c), std::move(slot)});
  }
  void on(coppice::store::look l, coppice::reply_slot<coppice::store::record> slot) {
    of_->looks.emplace_back(std::move(l), std::move(slot));
    of_->go_on();
  }

 private:
  held_store* of_;
};

/// A tree under the deterministic executor, with such a store.
struct stage {
  held_store store;
  coppice::testing::executor run;
  std::optional<coppice::supervised_tree> tree;

  stage() {
    planted_fault::apply_to(run.system());
    const auto engine = run.system().spawn<held_engine>({.id = "store"}, &store);
    coppice::detail::durable_registry::of(coppice::detail::core_of(run.system())).open_store =
        [engine] { return coppice::store::address{engine}; };
    coppice::detail::start_outbox_relay(run.system());
  }
  ~stage() {
    store.write_always();
    run.run_until_idle();
  }
  template <class F>
  bool until(F so, std::chrono::milliseconds limit = 5s) {
    run.run_until_idle();
    for (auto left = limit; !so() && left.count() > 0; --left) run.advance(1ms);
    return so();
  }
  void plant(std::function<void(coppice::children&)> build) {
    tree.emplace(run.system(), "site", std::move(build));
    run.run_until_idle();
    REQUIRE_MESSAGE(tree->up(), (tree->ended() ? tree->ended()->text() : "it starts still"));
  }
};

}  // namespace groups_tools
