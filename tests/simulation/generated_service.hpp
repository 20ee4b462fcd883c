// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "planted_fault.hpp"
#include "service_actors.hpp"

#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <cstdio>

namespace generated {

/// The simulated cluster that runs the service of one seed.
class service : public environment {
 public:
  service(std::uint64_t seed, bool tells_story)
      : environment(seed, [this] { return time(); }),
        store_{{.seed = seed,
                .max_latency = plan.store_latency,
                .batching = coppice::testing::store_batching{}}},
        trees_(plan.nodes),
        run{simulated(seed, tells_story)} {
    run.note(plan.description());
  }
  ~service() { is_ending_ = true; }
  service(const service&) = delete;
  service& operator=(const service&) = delete;

  /// Lets the node's caller send the message, and returns its entry in the ledger.
  const message& submit(std::size_t node, message x) {
    x.sender = callers[node].instance;
    const message& added = record.add(std::move(x));
    run.run_on(node, [&](coppice::testing::simulated_node& n) {
      n.run().send(callers[node].address, order{added.number});
    });
    return added;
  }
  /// Reads the state of every durable and in-memory actor into the ledger.
  void audit(std::size_t from) {
    using question = coppice::testing::executor::question<get_history>;
    std::vector<std::pair<std::string, question>> asked;
    run.run_on(from, [&](coppice::testing::simulated_node& n) {
      for (std::size_t i = 0; i < plan.groups.size(); ++i)
        for (std::size_t k = 0; plan.groups[i].keeps_history() && k < plan.groups[i].keys; ++k) {
          const get_history request{'k' + std::to_string(k)};
          asked.emplace_back(plan.groups[i].id + '/' + request.id,
                             n.run().begin_ask(refs[from][i].histories, request, 60s));
        }
    });
    for (auto& [actor, reply] : asked) {
      run.advance_until([&waiting = reply] { return waiting.answered(); }, 61s);
      if (const auto found = reply.take()) record.audit(found->handled, found->sent);
      else record.fault("audit failed", actor + ": " + found.error().message());
    }
  }
  void check_dead_letters(coppice::testing::simulated_node& n) {
    const auto counts = n.system().dead_letters();
    for (std::size_t why = 0; why < counts.size(); ++why)
      if (counts.at(why) > 0)
        record.fault("dead letters",
                     std::to_string(counts.at(why)) + " with the reason " +
                         std::string{name(static_cast<coppice::dead_letter_reason>(why))} + " on " +
                         n.name() + " by " + std::to_string(time().count()) + " ms");
  }

 private:
  millis time() const { return is_ending_ ? 0ms : std::chrono::duration_cast<millis>(run.now()); }

  coppice::testing::simulation_options simulated(std::uint64_t seed, bool tells_story) {
    coppice::testing::simulation_options all{.seed = seed, .nodes = {}};
    for (std::size_t i = 0; i < plan.nodes; ++i) {
      const std::string& node = all.nodes.emplace_back("node-" + std::to_string(i));
      if (plan.is_host(i)) all.roles[node] = {"host"};
      if (plan.is_late(i)) all.optional.insert(node);
    }
    all.network.delay += plan.link_delay;
    all.network.jitter += plan.link_delay / 2;
    all.network.short_writes = 0;  // a handshake treats one as a failed connection
    all.network.bandwidth = plan.bytes_per_ms;
    if (tells_story) all.tell = [](const std::string& line) { std::puts(line.c_str()); };
    all.on_start = [this](coppice::testing::simulated_node& n) {
      planted_fault::apply_to(n.system());
      store_.connect(n);
      const auto builder = [this, node = n.index()](coppice::children& top) { build(node, top); };
      n.plant(trees_[n.index()].emplace(n.system(), "app", builder).root());
    };
    all.on_end = [this](coppice::testing::simulated_node& n) {
      if (!is_ending_) check_dead_letters(n);
      refs[n.index()].assign(plan.groups.size(), {});
      callers[n.index()] = {};
      trees_[n.index()].reset();
    };
    return all;
  }
  void build(std::size_t node, coppice::children& top) {
    refs[node].resize(plan.groups.size());
    for (std::size_t i = 0; i < plan.groups.size(); ++i) {
      const group_plan& group = plan.groups[i];
      group_refs& made = refs[node][i] = add_group(top, {this, node, i});
      const coppice::queue_options queue{.id = "queue-" + std::to_string(i), .role = "host"};
      if (group.queue == queueing::by_key) made.works = top.queue(queue, made.works);
      if (group.queue == queueing::without_key) made.chores = top.queue(queue, made.chores);
      else made.chores = {};
    }
    top.add<caller>({.id = "caller", .shutdown = 10s}, site{this, node, 0});
  }
  group_refs add_group(coppice::children& top, const site& at) const {
    const group_plan& group = plan.groups[at.group];
    const coppice::group_options spec{.id = group.id,
                                      .role = "host",
                                      .replicas = group.replicas,
                                      .max_in_flight = group.max_in_flight,
                                      .checkpoint = group.checkpoint};
    const auto plain = [](const auto& to) { return group_refs{to, to, to, to}; };
    const auto durable = [](const auto& to) {
      return group_refs{.notes = to, .works = to, .histories = to};
    };
    const auto in_memory = [](const auto& to) { return group_refs{to, to, to, to, {}, to}; };
    if (group.is_in_memory && group.is_singleton())
      return in_memory(top.singleton<memory_actor>(spec, at));
    if (group.is_in_memory) return in_memory(top.keyed<memory_actor>(spec, at));
    switch (group.of) {
      case kind::plain_keys: return plain(top.keyed<plain_actor>(spec, at));
      case kind::plain_singleton: return plain(top.singleton<plain_actor>(spec, at));
      case kind::durable_keys: return durable(top.keyed<durable_actor>(spec, at));
      case kind::durable_singleton: return durable(top.singleton<durable_actor>(spec, at));
      case kind::replicas: break;
    }
    const auto to = top.replicas<plain_actor>(spec, at);
    return {to, to, to, to, to};
  }

  bool is_ending_ = false;
  coppice::testing::memory_store store_;
  std::vector<std::optional<coppice::supervised_tree>> trees_;

 public:
  coppice::testing::simulation run;  ///< last, because its nodes use the members above
};

}  // namespace generated
