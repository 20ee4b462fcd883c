// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "deletion_checker.hpp"
#include "planted_fault.hpp"
#include "seeds.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/durable/commit.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/supervision/groups/forwarded_ask_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

/// Durable accounts that several simulated nodes serve, and the store that they share.
namespace simulated_ledger {

using namespace coppice;
using namespace std::chrono_literals;

struct book {
  std::vector<int> entries;
};
struct noted {
  int count = 0;
};
struct note {
  static constexpr std::string_view name = "test.note";
  std::string in;
  int number = 0;
  std::uint32_t takes_ms = 0;
  bool in_steps = false;
  static constexpr auto key = &note::in;
  using reply = noted;
};
struct read_all {
  static constexpr std::string_view name = "test.read_all";
  std::string in;
  static constexpr auto key = &read_all::in;
  using reply = book;
};

class account : public durable<book, note, read_all> {
 public:
  task<noted> on(const note& n) {
    // One that is led through in steps may find that it had begun.
    const std::vector<int>& all = state().entries;
    if (!n.in_steps || std::find(all.begin(), all.end(), n.number) == all.end())
      change().entries.push_back(n.number);
    if (n.in_steps) {
      auto saved = commit(*this);
      co_await saved;
    }
    if (n.takes_ms > 0) {
      auto working = pause(std::chrono::milliseconds{n.takes_ms});
      co_await working;
    }
    co_return noted{static_cast<int>(state().entries.size())};
  }
  book on(const read_all&) { return state(); }
};

/// The one that runs, for clocks that nodes read.
inline testing::simulation* world = nullptr;

struct ledger {
  /// Adds to a node's tree.
  using more = std::function<void(testing::simulated_node&, children&)>;

  explicit ledger(std::uint64_t seed, std::vector<std::string> nodes = {"alpha", "beta", "gamma"},
                  more besides = {}, std::map<std::string, std::vector<std::string>> roles = {})
      : store{{.seed = seed, .max_latency = 2ms, .lose_one_reply_in = 50}},
        run{{.seed = seed,
             .nodes = std::move(nodes),
             .liveness = loopback_liveness,
             .network = {.has_relays = seeds::has_relays(seed)},
             .on_start =
                 [this, besides = std::move(besides)](testing::simulated_node& n) {
                   world = &run;
                   planted_fault::apply_to(n.system());
                   store.connect(n);
                   trees[n.index()].emplace(n.system(), "bank", [&](children& bank) {
                     accounts[n.index()] = bank.keyed<account>(
                         {.id = "accounts",
                          .child = {.backoff = {.initial_delay = 1ms, .max_delay = 50ms}}});
                     if (besides) besides(n, bank);
                   });
                   n.run().run_until_idle();
                   n.plant(trees[n.index()]->root());
                 },
             .on_end =
                 [this](testing::simulated_node& n) {
                   accounts[n.index()] = {};
                   trees[n.index()].reset();
                 },
             .roles = std::move(roles)}} {
    run.start();
    REQUIRE(run.advance_until([&] { return run.all_up(); }, 10s));
    run.advance(1200ms);
  }

  template <class E>
  auto begin(std::size_t at, E event, std::chrono::milliseconds deadline = 10s) {
    return run[at].run().begin_ask(accounts[at], std::move(event), deadline);
  }
  template <class E>
  auto ask(std::size_t at, E event) {
    auto asked = begin(at, std::move(event));
    run.advance_until([&] { return asked.answered(); }, 11s);
    return asked.take();
  }
  auto drain(std::size_t node, bool leaving = true) {
    using leave = group_hosts::leave_all;
    const auto to = detail::spawned(run[node].system(), "coppice.groups");
    return run[node].run().begin_ask(detail_ref::make<ref<leave>>(to.get()), leave{leaving}, 10s);
  }
  detail::group_state state_at(std::size_t node) {
    auto now = run[node].run().begin_ask(
        detail_ref::make<ref<detail::get_group_state>>(detail_ref::get(accounts[node])),
        detail::get_group_state{});
    REQUIRE(run.advance_until([&] { return now.answered(); }, 1s));
    return *now.take();
  }

  testing::memory_store store;
  deletion_checker deletions{store.records(), [this] { return run.now(); }};
  std::optional<supervised_tree> trees[8];
  ref<note, read_all> accounts[8];
  testing::simulation run;
};

/// To any node but the first, or to the store.
inline void make_trouble(ledger& l) {
  testing::simulation& run = l.run;
  const std::size_t node = 1 + run.any(run.size() - 1);
  const std::size_t other = run.any(run.size());
  if (!run[node].running()) return;
  const auto back = [&run, node] {
    if (!run[node].running()) run.start(node);
  };
  switch (run.any(9)) {
    case 0:
      run.end(node, testing::crash::killed);
      run.after(300ms, back);
      break;
    case 1:
      run.end(node, testing::crash::powered_off);
      run.after(1s, back);
      break;
    case 2: run.stall(node, std::chrono::milliseconds{200 + run.any(4'000)}); break;
    case 3:
    case 4:
      if (other == node) break;
      run.cut(other, node);
      if (run.any(2)) run.cut(node, other);
      run.after(1500ms, [&run] { run.mend(); });
      break;
    case 5:
      if (other != node) run.reset(other, node);
      break;
    case 6: {
      l.store.outage(true);
      run.after(std::chrono::milliseconds{run.any(1'500)}, [&l] { l.store.outage(false); });
      break;
    }
    default: {
      auto drained = l.drain(node);
      run.advance_until([&] { return drained.answered(); }, 3s);
      run.stop(node, 1s);
      run.advance_until([&] { return !run[node].running(); }, 2s);
      run.start(node);
    }
  }
}

}  // namespace simulated_ledger
