// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "service.hpp"
#include "stages.hpp"

#include <string>
#include <vector>

namespace topology {

/// A service whose processes each run the plan's chain and a producer.
class deployment {
 public:
  struct process {
    std::vector<inlet> stages;
    producer::address client;
  };

  static constexpr milliseconds longest_repeat_delay = 2s;

  deployment(const plan& p, bool verbose)
      : shared{p},
        processes(2 * p.nodes),
        nodes{p,
              {.build = [this](testing::simulated_node& n, children& tree) { build(n, tree); },
               .on_end =
                   [this](std::size_t machine) {
                     processes[machine] = {};
                     shared.kept_refs.erase(machine);
                   },
               .send_burst = [this](milliseconds delay) { send_burst(delay); }},
              verbose} {
    shared.run = &run;
    shared.records = &nodes.store;
    deletion_model& model = nodes.deletions.model;
    for (const stage& s : p.stages) {
      if (s.broker_partitions > 0) nodes.add_broker(s.id, s.broker_partitions);
      model.journals[s.id + "/log"] = {.max_entries = kept_rows};
    }
  }

  /// Sends a message with a random key, unless the process is down or paused.
  bool send_from(std::size_t machine, milliseconds timeout) {
    return run.run_on(machine, [&](testing::simulated_node& n) {
      const std::size_t id = shared.seen.requests.size(), keys = shared.planned.keys;
      const std::string key = keys == 0 ? "" : std::to_string(run.any(keys));
      shared.seen.requests.push_back({key, producer_on(machine)});
      run.note(label_of(id) + ": sent by " + producer_on(machine) + " with key '" + key + "'");
      const auto traced = sending(shared.planned, n.system(), id);
      n.run().send(processes[machine].client, produce{processes[machine].stages[0], id, timeout});
    });
  }

  /// Lets the poison message be retried for a while, and then removes its cause.
  void outlast_segfaults() {
    run.advance(40s);
    shared.is_fixed = true;
    run.advance(4s);
    nodes.start_all();
    run.advance(1s);
    run.run_on(0, [](testing::simulated_node& n) { n.release_quarantine(); });
  }

  std::string producer_on(std::size_t machine) {
    return node_name(machine) + '/' + std::to_string(run[machine].life());
  }

  context shared;
  std::vector<process> processes;  ///< by machine
  service nodes;
  testing::simulation& run = nodes.run;

 private:
  /// Schedules a burst of messages from random processes, beginning after `delay`.
  void send_burst(milliseconds delay) {
    const plan& p = shared.planned;
    for (std::size_t i = 0; i < p.burst_size; ++i)
      run.after(delay + milliseconds{run.any(p.burst_duration.count())}, [this, &p] {
        if (!send_from(nodes.any_machine(), p.request_timeout) || !p.repeats_requests) return;
        repeat_last_request(3ms);
        repeat_last_request(longest_repeat_delay);
      });
  }

  void repeat_last_request(milliseconds within) {
    run.after(milliseconds{run.any(within.count())}, [this, id = shared.seen.requests.size() - 1] {
      run.run_on(nodes.any_machine(), [&](testing::simulated_node& n) {
        const process& here = processes[n.index()];
        run.note(label_of(id) + ": repeated by " + producer_on(n.index()));
        const auto traced = sending(shared.planned, n.system(), id);
        n.run().send(here.client, produce{here.stages[0], id, shared.planned.request_timeout});
      });
    });
  }

  void build(testing::simulated_node& n, children& tree) {
    shared.kept_refs.try_emplace(n.index());
    process& here = processes[n.index()];
    if (!here.client) here.client = n.system().spawn<producer>({.id = "producer"}, &shared);
    here.stages.resize(shared.planned.stages.size());
    const std::size_t node = n.index() % shared.planned.nodes;
    inlet next;
    for (std::size_t i = here.stages.size(); i-- > 0;)
      next = here.stages[i] = add_stage(tree, {&shared, node, i, next, here.client, n.index()});
  }
};

}  // namespace topology
