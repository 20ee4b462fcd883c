// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "planted_fault.hpp"

#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

/// A group of clerks on several simulated nodes, and a node that has nothing but their ref.
namespace simulated_office {

using namespace coppice;
using namespace std::chrono_literals;

struct served {
  std::string node;
};
/// Harmless if it is handled twice.
struct look_up {
  static constexpr std::string_view name = "test.look_up";
  static constexpr bool idempotent = true;
  int number = 0;
  std::uint32_t takes_ms = 0;
  using reply = served;
};
/// Ends the process that handles it.
struct poison {
  static constexpr std::string_view name = "test.poison";
  static constexpr bool idempotent = true;
  int number = 0;
  using reply = served;
};
struct book {
  static constexpr std::string_view name = "test.book";
  int number = 0;
  std::uint32_t takes_ms = 0;
  using reply = served;
};

/// How often each order was handled, by all nodes.
using account = std::map<int, int>;

class clerk : public actor<look_up, book, poison> {
 public:
  clerk(std::string node, account* booked, std::function<void()> die)
      : node_(std::move(node)), booked_(booked), die_(std::move(die)) {}
  void on(const poison&, reply_slot<served> slot) {
    slot_.emplace(std::move(slot));
    die_();
  }
  task<served> on(const look_up& l) {
    if (l.takes_ms > 0) {
      auto looking = pause(std::chrono::milliseconds{l.takes_ms});
      co_await looking;
    }
    co_return served{node_};
  }
  task<served> on(const book& b) {
    ++(*booked_)[b.number];
    if (b.takes_ms > 0) {
      auto booking = pause(std::chrono::milliseconds{b.takes_ms});
      co_await booking;
    }
    co_return served{node_};
  }

 private:
  std::string node_;
  account* booked_;
  std::function<void()> die_;
  std::optional<reply_slot<served>> slot_;
};

/// The first node has the ref only.
struct office {
  explicit office(std::uint64_t seed, std::vector<std::string> nodes = {"desk", "beta", "gamma"},
                  liveness_options liveness = loopback_liveness)
      : run{{.seed = seed,
             .nodes = nodes,
             .liveness = liveness,
             .on_start =
                 [this](testing::simulated_node& n) {
                   planted_fault::apply_to(n.system());
                   trees[n.index()].emplace(n.system(), "shop", [this, &n](children& shop) {
                     clerks[n.index()] = shop.replicas<clerk>(
                         {.id = "clerks", .role = "back", .replicas = 2}, n.name(), &booked,
                         [this, at = n.index()] {
                           run.after(100us, [this, at] { run.end(at, testing::crash::killed); });
                         });
                   });
                   n.run().run_until_idle();
                   n.plant(trees[n.index()]->root());
                 },
             .on_end =
                 [this](testing::simulated_node& n) {
                   clerks[n.index()] = {};
                   trees[n.index()].reset();
                 },
             .roles = backs(nodes)}} {
    run.start();
    REQUIRE(run.advance_until([&] { return run.all_up(); }, 10s));
    run.advance(1s);
  }

  template <class E>
  auto begin(E event, std::chrono::milliseconds deadline = 5s) {
    return run[0].run().begin_ask(clerks[0], std::move(event), deadline);
  }
  template <class E>
  std::string said(testing::executor::question<E>& q, std::chrono::milliseconds limit = 6s) {
    if (!run.advance_until([&] { return q.answered(); }, limit)) return "no answer";
    const auto r = q.take();
    return r ? r->node : std::string{name(r.error().code())};
  }

  /// Begins to drain a node, or ends it.
  auto drain(std::size_t node, bool leaving = true) {
    using leave = group_hosts::leave_all;
    const auto to = detail::spawned(run[node].system(), "coppice.groups");
    return run[node].run().begin_ask(detail_ref::make<ref<leave>>(to.get()), leave{leaving}, 10s);
  }

  static std::map<std::string, std::vector<std::string>> backs(
      const std::vector<std::string>& nodes) {
    std::map<std::string, std::vector<std::string>> roles;
    for (std::size_t i = 1; i < nodes.size(); ++i) roles[nodes[i]] = {"back"};
    return roles;
  }

  account booked;
  std::optional<supervised_tree> trees[8];
  clerk::address clerks[8];
  testing::simulation run;
};

}  // namespace simulated_office
