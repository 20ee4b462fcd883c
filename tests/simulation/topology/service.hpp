// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "deletion_checker.hpp"
#include "environment.hpp"
#include "memory_topic.hpp"
#include "planted_fault.hpp"
#include "seeds.hpp"

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/queue/admin.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <cstdio>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>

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

/// What a service runs. Machine `n` runs node `n`, and machine `nodes + n` runs that node's second
/// process during an overlap.
struct application {
  std::function<void(testing::simulated_node& machine, children& tree)> build;
  std::function<void(std::size_t machine)> on_end;  ///< drops the refs of the machine's process
  std::function<void(milliseconds delay)> send_burst;  ///< schedules load around a fault
};

/// Simulated nodes with their store and brokers, in an environment. Declare it after everything
/// that the application uses.
class service {
 public:
  service(const environment& e, application runs, bool verbose)
      : planned(e), app(std::move(runs)), run{options(verbose)} {
    store.lose_one_reply_in(e.has_abrupt_faults() ? 50 : 0);
    for (std::size_t machine = 0; machine < processes_.size(); ++machine)
      loggers_.emplace_back(run, node_name(machine % e.nodes));
  }

  /// Keeps this queue on a broker. Call it before the first start.
  void add_broker(const std::string& queue, std::size_t partitions) {
    topics.try_emplace(queue, partitions,
                       [this] { return std::chrono::duration_cast<milliseconds>(run.now()); });
  }

  /// Starts the nodes that are down, and waits until all nodes see each other.
  bool start_all() {
    run.start();
    for (const auto deadline = run.now() + 60s; run.now() < deadline; run.advance(50ms))
      if (run.all_up()) return true;
    return false;
  }

  bool has_duplicate(std::size_t node) {
    return planned.has(fault_kind::overlap) && run[planned.nodes + node].running();
  }
  /// Chooses a node, and one of its processes if it has two.
  std::size_t any_machine() {
    const std::size_t node = run.any(planned.nodes);
    return has_duplicate(node) && run.any(2) == 0 ? planned.nodes + node : node;
  }

  /// Corrects the process's wall clock, or gives it a new random error.
  void step_clock(testing::simulated_node& n) {
    const milliseconds skew = planned.clock_skew;
    if (skew == 0ms) return;
    milliseconds wrong_by = run.any(3) == 0 ? 0ms : milliseconds{run.any(2 * skew.count())} - skew;
    if (planned.is_one_clock_ahead)
      wrong_by = n.index() + 1 == planned.nodes ? std::chrono::abs(wrong_by) : 0ms;
    set_clock(n, common_error_.value_or(wrong_by));
  }
  /// From now on, all wall clocks are wrong by the same time.
  void synchronise_clocks(milliseconds wrong_by) {
    common_error_ = wrong_by;
    for (std::size_t node = 0; node < planned.nodes; ++node)
      run.run_on(node, [this](testing::simulated_node& n) { step_clock(n); });
    if (planned.nodes == 1) run.advance(1min);  // a node without peers notices a step that late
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

  /// Like `coppice queue`. The report is empty if there is no reply.
  detail::queue_report ask_queue(std::size_t node, const std::string& queue,
                                 detail::queue_call::verb what, std::uint64_t letter = 0) {
    const auto report = ask(node, processes_[node].office, queue_question{queue, what, letter, 5s});
    return report ? *report : detail::queue_report{};
  }

  const environment& planned;
  const application app;
  testing::memory_store store{{.seed = planned.seed,
                               .max_latency = 2ms,
                               .batching = planned.batching,
                               .shards = planned.shards}};
  /// Tell it the application's limits before the first start.
  deletion_checker deletions{store, [this] { return run.now() + trusted_lead_; }};
  std::map<std::string, memory_topic> topics;  ///< by queue

 private:
  struct process {
    std::unique_ptr<supervised_tree> tree;
    queue_office::address office;
    milliseconds clock_error{0};
  };

  testing::simulation_options options(bool verbose) {
    testing::simulation_options o{.seed = planned.seed, .nodes = {}};
    o.network.has_relays = seeds::has_relays(planned.seed);
    for (std::size_t node = 0; node < planned.nodes; ++node) {
      o.nodes.push_back(node_name(node));
      if (node < 2) o.roles[node_name(node)].emplace_back(role_of_two);
    }
    o.roles[o.nodes.back()].emplace_back(role_of_one);
    if (planned.has(fault_kind::overlap)) o.duplicates = o.nodes;
    if (planned.fast_detection) o.liveness = loopback_liveness;
    o.on_start = [this](testing::simulated_node& n) { boot(n); };
    o.on_end = [this](testing::simulated_node& n) {
      loggers_[n.index()].muted = true;
      app.on_end(n.index());
      processes_[n.index()] = {};
    };
    if (verbose) o.tell = [](const std::string& line) { std::puts(line.c_str()); };
    return o;
  }

  void set_clock(testing::simulated_node& n, milliseconds wrong_by) {
    run.note("the clock of " + n.name() + " is wrong by " + std::to_string(wrong_by.count()) +
             " ms");
    constexpr milliseconds unnoticed_lead = 5'100ms;
    if (!planned.is_one_clock_ahead || common_error_ || wrong_by < unnoticed_lead)
      trusted_lead_ = std::max(trusted_lead_, wrong_by);
    n.run().wall_time(n.run().wall_time() + wrong_by -
                      std::exchange(processes_[n.index()].clock_error, wrong_by));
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
    detail::core& core = detail::core_of(n.system());
    detail::context_of(core).limits = planned.limits;
    detail::durable_registry::of(core).is_store_shared = planned.has(fault_kind::overlap);
    step_clock(n);
    store.connect(n);
    detail::queue_registry::of(core).open_broker =
        [this, node = n.index()](const std::string& queue) { return connect(node, queue); };
    process& here = processes_[n.index()];
    here.office = n.system().spawn<queue_office>({.id = "office"});
    report_logger& logger = loggers_[n.index()];
    logger.muted = false;
    const children::builder build = [this, &n](children& tree) { app.build(n, tree); };
    here.tree = std::make_unique<supervised_tree>(n.system(), "app", build, &logger);
    n.run().run_until_idle();
    if (const auto why = here.tree->ended()) throw std::logic_error{why->text()};
    n.plant(here.tree->root());
  }

  std::deque<report_logger> loggers_;  ///< by machine
  std::vector<process> processes_{2 * planned.nodes};
  std::optional<milliseconds> common_error_;
  milliseconds trusted_lead_{0};  ///< the largest of a clock that may have been trusted

 public:
  testing::simulation run;  ///< last, because its nodes use the other members
};

}  // namespace topology
