// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "memory_topic.hpp"
#include "planted_fault.hpp"
#include "stages.hpp"

#include <coppice/runtime/queue/admin.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <cstdio>
#include <deque>
#include <memory>

namespace topology {

/// Adds the supervisors' reports to the simulation's log, as a real node logs them.
struct report_logger final : supervision_observer {
  report_logger(testing::simulation& to, std::string name) : run(to), node(std::move(name)) {}
  void on_report(const supervisor_report& r) noexcept override {
    if (muted || r.reason.clean()) return;
    run.note(node + ':' + r.child() + ' ' + std::string{name(r.about)} + ": " + r.reason.text());
  }
  testing::simulation& run;
  std::string node;
  bool muted = false;  ///< the process has ended, and its teardown is not part of the run
};

/// Simulated nodes that each run the plan's chain and a producer. One deployment exists at a time.
class deployment {
 public:
  struct process {
    std::unique_ptr<supervised_tree> tree;
    std::vector<inlet> stages;
    producer::address client;
    queue_office::address office;
    milliseconds clock_error{0};
  };

  static constexpr milliseconds longest_repeat_delay = 2s;

  deployment(const plan& p, bool verbose)
      : shared{p}, processes(p.nodes), run{options(p, verbose)} {
    shared.run = &run;
    store.lose_one_reply_in(p.has_abrupt_faults() ? 50 : 0);
    for (std::size_t node = 0; node < p.nodes; ++node) loggers.emplace_back(run, node_name(node));
    const auto clock = [this] { return std::chrono::duration_cast<milliseconds>(run.now()); };
    for (const stage& s : p.stages)
      if (s.broker_partitions > 0) topics.try_emplace(s.id, s.broker_partitions, clock);
  }

  /// Starts the nodes that are down, and waits until all nodes see each other.
  bool start_all() {
    run.start();
    for (const auto deadline = run.now() + 60s; run.now() < deadline; run.advance(50ms))
      if (run.all_up()) return true;
    return false;
  }

  /// Sends a message with a random key, unless the node is down or paused.
  bool send_from(std::size_t node, milliseconds timeout) {
    return run.run_on(node, [&](testing::simulated_node& n) {
      const std::size_t id = shared.seen.requests.size(), keys = shared.planned.keys;
      const std::string key = keys == 0 ? "" : std::to_string(run.any(keys));
      shared.seen.requests.push_back({key, producer_on(node)});
      run.note(label_of(id) + ": sent by " + n.name() + " with key '" + key + "'");
      const auto traced = sending(shared.planned, n.system(), id);
      n.run().send(processes[node].client, produce{processes[node].stages[0], id, timeout});
    });
  }

  /// Schedules a burst of messages from random nodes, beginning after `delay`.
  void send_burst(milliseconds delay = 0ms) {
    const plan& p = shared.planned;
    for (std::size_t i = 0; i < p.burst_size; ++i)
      run.after(delay + milliseconds{run.any(p.burst_duration.count())}, [this, &p] {
        if (!send_from(run.any(p.nodes), p.request_timeout) || !p.repeats_requests) return;
        repeat_last_request(3ms);
        repeat_last_request(longest_repeat_delay);
      });
  }

  /// Gives the node's wall clock a new random error.
  void set_clock(testing::simulated_node& n) {
    const milliseconds skew = shared.planned.clock_skew;
    if (skew == 0ms) return;
    const milliseconds wrong_by = milliseconds{run.any(2 * skew.count())} - skew;
    run.note("the clock of " + n.name() + " is wrong by " + std::to_string(wrong_by.count()) +
             " ms");
    n.run().wall_time(n.run().wall_time() + wrong_by -
                      std::exchange(processes[n.index()].clock_error, wrong_by));
  }

  std::string producer_on(std::size_t node) {
    return run[node].name() + '/' + std::to_string(run[node].life());
  }

  /// Sends a request from a node, and runs the simulation until it ends.
  template <class E>
  result<typename E::reply> ask(std::size_t node, const ref<E>& to, const E& request) {
    constexpr milliseconds timeout = 10s;
    std::optional<testing::executor::question<E>> asked;
    run.run_on(
        node, [&](testing::simulated_node& n) { asked = n.run().begin_ask(to, request, timeout); });
    if (!asked) return error{errc::unreachable, "the node is down or paused"};
    auto& pending = *asked;
    if (run.advance_until([&] { return pending.answered(); }, timeout)) return pending.take();
    return error{errc::timeout, "no reply"};
  }

  context shared;
  testing::memory_store store{{.seed = shared.planned.seed, .max_latency = 2ms}};
  std::map<std::string, memory_topic> topics;  ///< by queue
  std::deque<report_logger> loggers;  ///< by node
  std::vector<process> processes;
  testing::simulation run;  ///< last, because its nodes use the other members

 private:
  void repeat_last_request(milliseconds within) {
    run.after(milliseconds{run.any(within.count())}, [this, id = shared.seen.requests.size() - 1] {
      run.run_on(run.any(processes.size()), [&](testing::simulated_node& n) {
        const process& here = processes[n.index()];
        run.note(label_of(id) + ": repeated by " + n.name());
        const auto traced = sending(shared.planned, n.system(), id);
        n.run().send(here.client, produce{here.stages[0], id, shared.planned.request_timeout});
      });
    });
  }

  testing::simulation_options options(const plan& p, bool verbose) {
    testing::simulation_options o{.seed = p.seed, .nodes = {}};
    for (std::size_t node = 0; node < p.nodes; ++node) o.nodes.push_back(node_name(node));
    if (p.fast_detection) o.liveness = loopback_liveness;
    o.on_start = [this](testing::simulated_node& n) { boot(n); };
    o.on_end = [this](testing::simulated_node& n) {
      loggers[n.index()].muted = true;
      processes[n.index()] = {};
    };
    if (verbose) o.tell = [](const std::string& line) { std::puts(line.c_str()); };
    return o;
  }

  std::shared_ptr<detail::event_broker> connect(std::size_t node, const std::string& queue) {
    const auto topic = topics.find(queue);
    if (topic == topics.end()) return nullptr;
    return topic->second.connect([this, node](std::function<void()> then) {
      run.after(milliseconds{run.any(3)}, [this, node, then = std::move(then)] {
        run.run_on(node, [&then](testing::simulated_node&) { then(); });
      });
    });
  }

  void boot(testing::simulated_node& n) {
    planted_fault::apply_to(n.system());
    set_clock(n);
    store.connect(n);
    detail::queue_registry::of(detail::core_of(n.system())).open_broker =
        [this, node = n.index()](const std::string& queue) { return connect(node, queue); };
    process& here = processes[n.index()];
    here.client = n.system().spawn<producer>({.id = "producer"}, &shared);
    here.office = n.system().spawn<queue_office>({.id = "office"});
    here.stages.resize(shared.planned.stages.size());
    const children::builder build = [this, &here, node = n.index()](children& tree) {
      inlet next;
      for (std::size_t i = here.stages.size(); i-- > 0;)
        next = here.stages[i] = add_stage(tree, {&shared, node, i, next, here.client});
    };
    loggers[n.index()].muted = false;
    here.tree = std::make_unique<supervised_tree>(n.system(), "chain", build, &loggers[n.index()]);
    n.run().run_until_idle();
    if (const auto why = here.tree->ended()) throw std::logic_error{why->text()};
    n.plant(here.tree->root());
  }
};

}  // namespace topology
