// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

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
  double crashes = 0;  ///< of actors, except in deliveries, which only their queues judge
  outcome_counts frames{};  ///< of its WebSockets; 5xx is a failure
  /// Consecutive failed starts, by the path of an actor or a group. Not part of an increase.
  std::map<std::string, double> failing_starts{};
  double extra_retries = 0;  ///< that have failed
  double crashed_requests = 0;  ///< of the handlers of deliveries
  double unreadable = 0;  ///< deliveries whose messages its build cannot read
  outcome_counts connections{};  ///< the starts of the actors of its accepted TCP connections
  double refused_states = 0;  ///< of `in_memory` actors. Not part of an increase.

  double traffic() const noexcept {
    return responses.all + deliveries.all + frames.all + connections.all;
  }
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

/// What to subtract from the later counters of the restarted `node`, given those at the moment when
/// it was `ready`. Its queues and actors have run before that, and may have failed a whole backlog.
watched_counters start_of_watch(const watch_baseline& before, const std::string& node,
                                const watched_counters& ready);

/// Three failures are `proof` against a build. One is a `suspicion`, and a reason to watch longer.
enum class evidence_level : std::uint8_t { suspicion, proof };

/// The evidence against `node`; empty if there is none. Requests for its keys may fail at any
/// node's listener, so those of the whole cluster count too.
std::string judge_failures(const watch_baseline& before, const cluster_counters& watched,
                           const std::string& node, evidence_level needed = evidence_level::proof);

/// The evidence that the build of a restarted node cannot read stored messages. `now`: its counters
/// since it started.
std::string judge_messages(const watch_baseline& before, const watched_counters& now,
                           evidence_level needed = evidence_level::proof);

/// The evidence that in-memory state could not move to `node`, whose build may be the old one.
/// `now`: its counters since it started.
std::string judge_states(const watch_baseline& before, const std::string& node,
                         const watched_counters& now, bool is_restarted);

/// Names an actor or a group that fails to start on a restarted node, and did not fail anywhere
/// before. Empty if there is none.
std::string judge_starts(const watch_baseline& before, const watched_counters& now,
                         evidence_level needed = evidence_level::proof);

}  // namespace coppice::command
