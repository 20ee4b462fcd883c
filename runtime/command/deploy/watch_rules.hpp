// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>

/// Decides whether a restarted node does clearly worse than the cluster did before. Pure.
namespace coppice::command {

struct outcome_counts {
  double all = 0, failed = 0;
};

/// A node's counters since it started, or their increase.
struct watched_counters {
  double seconds = 0;
  outcome_counts responses{};  ///< of its HTTP listeners; 5xx is a failure
  outcome_counts deliveries{};  ///< of its queues
  double crashes = 0;  ///< of actors
};
/// From the text of `/metrics`.
watched_counters read_counters(std::string_view metrics);

/// By node.
using cluster_counters = std::map<std::string, watched_counters>;
/// Leaves out the nodes that are missing in one of the two, or have restarted.
cluster_counters increase(const cluster_counters& from, const cluster_counters& to);

/// How the cluster did before its first node was touched.
struct watch_baseline {
  cluster_counters lifetime{}, recent{};
  std::set<std::string> unreadable{};  ///< groups
};

/// The evidence against `node`; empty if there is none. Requests for its keys may fail at any
/// node's listener, so those of the whole cluster count too.
std::string judge_failures(const watch_baseline& before, const cluster_counters& watched,
                           const std::string& node);

}  // namespace coppice::command
