// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "durable_stage.hpp"

#include <coppice/actors/metrics.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

namespace groups_tools {

/// A stage whose store commits at once, with a queue called "jobs".
struct service : stage {
  using verb = coppice::detail::queue_call::verb;

  service() { store.holds = false; }

  /// Makes this the only running node of a cluster of three.
  void join_cluster() {
    coppice::detail::node_context& context =
        coppice::detail::context_of(coppice::detail::core_of(run.system()));
    context.nodes = 3;
    context.node = "alpha";
    context.last_request_id = 1'000;
  }
  /// Stops the tree in order. The next `plant` finds the same store.
  void stop() {
    tree->request_stop();
    REQUIRE(until([this] { return tree->ended().has_value(); }, 30s));
    tree.reset();
  }
  double metric(const std::string& name) {
    return coppice::metrics::value(run.system(), "coppice_queue_" + name, {{"queue", "jobs"}})
        .value_or(-1);
  }
  /// Sends a command to all partitions, and returns the dead letters that they list.
  std::vector<coppice::detail::queue_letter> command(verb what) {
    using coppice::detail::queue_call;
    const auto queue = coppice::detail_ref::make<coppice::ref<queue_call>>(
        coppice::detail::queue_registry::of(coppice::detail::core_of(run.system()))
            .find("jobs")
            .get());
    std::vector<coppice::detail::queue_letter> letters;
    for (std::uint32_t lane = 0; lane < coppice::detail::queue_lanes; ++lane) {
      const auto report = run.ask(queue, queue_call{lane, what}, 5s).value();
      letters.insert(letters.end(), report.letters.begin(), report.letters.end());
    }
    run.run_until_idle();
    return letters;
  }
};

}  // namespace groups_tools
