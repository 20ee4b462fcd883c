// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <utility>

namespace simulated_trees {

using namespace coppice;
using namespace std::chrono_literals;

/// Three simulated nodes with the tree `/app`. `Refs` has what a test keeps of each process.
template <class Refs>
struct three_trees {
  using builder = std::function<void(children&, Refs&, std::size_t node)>;

  three_trees(testing::simulation_options options, bool has_store, const builder& build)
      : run{completed(std::move(options), has_store, build)} {}

  void start() {
    run.start();
    REQUIRE(run.advance_until([&] { return run.all_up(); }, 10s));
    run.advance(300ms);
  }
  template <class To, class E>
  void send(std::size_t node, const To& to, const E& event) {
    run.run_on(node, [&](testing::simulated_node& n) { n.run().send(to, event); });
  }
  template <class To, class E>
  testing::executor::question<E> begin(std::size_t node, const To& to, const E& event) {
    std::optional<testing::executor::question<E>> asked;
    run.run_on(node, [&](testing::simulated_node& n) { asked = n.run().begin_ask(to, event); });
    return std::move(asked).value();
  }
  template <class To, class E>
  result<typename E::reply> ask(std::size_t node, const To& to, const E& event) {
    auto asked = begin(node, to, event);
    run.advance_until([&] { return asked.answered(); }, 11s);
    return asked.take();
  }
  /// The node's `/coppice.groups`.
  template <class E>
  ref<E> registry(std::size_t node) {
    return detail_ref::make<ref<E>>(detail::spawned(run[node].system(), "coppice.groups").get());
  }
  void drain(std::size_t node, bool on = true) {
    REQUIRE(ask(node, registry<group_hosts::leave_all>(node), group_hosts::leave_all{on}));
  }
  std::uint64_t dead(std::size_t node, dead_letter_reason why) {
    return run[node].system().dead_letters().at(static_cast<std::size_t>(why));
  }

  testing::memory_store store{{.max_latency = 2ms}};
  std::array<std::optional<supervised_tree>, 3> trees;
  std::array<Refs, 3> at;
  testing::simulation run;

 private:
  testing::simulation_options completed(testing::simulation_options options, bool has_store,
                                        const builder& build) {
    options.nodes = {"alpha", "beta", "gamma"};
    options.on_start = [this, has_store, build](testing::simulated_node& n) {
      if (has_store) store.connect(n);
      const std::size_t i = n.index();
      const auto own = [this, build, i](children& top) { build(top, at[i], i); };
      n.plant(trees[i].emplace(n.system(), "app", own).root());
    };
    options.on_end = [this](testing::simulated_node& n) {
      at[n.index()] = {};
      trees[n.index()].reset();
    };
    return options;
  }
};

}  // namespace simulated_trees
