// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/node_watch.hpp>

#include <algorithm>
#include <thread>
#include <utility>

namespace coppice::command {

node_watch::node_watch(const cluster_config& config, const up_client& up,
                       std::chrono::milliseconds duration, std::set<std::string> unreadable)
    : config_(config),
      up_(up),
      duration_(duration),
      baseline_{.unreadable = std::move(unreadable)} {
  if (duration.count() == 0) return;
  const cluster_counters first = sample(up_.survey().rows);
  std::this_thread::sleep_for(duration / 3);
  const std::vector<node_row> rows = up_.survey().rows;
  baseline_.lifetime = sample(rows);
  baseline_.recent = increase(first, baseline_.lifetime);
  for (const node_row& row : rows)
    baseline_.unreadable.insert(row.unreadable.begin(), row.unreadable.end());
}

cluster_counters node_watch::sample(const std::vector<node_row>& rows) const {
  cluster_counters all;
  for (const node_row& row : rows) {
    const auto node = up_.running_entry(row.name);
    if (!node || !row.trouble.empty()) continue;
    if (const auto text = answer_of(config_, *node, "/metrics", std::chrono::seconds{5}))
      all[row.name] = read_counters(*text);
  }
  return all;
}

std::string node_watch::judge_process(const node_row& now, bool judges_data,
                                      bool is_last_look) const {
  if (!now.trouble.empty())
    return is_last_look ? now.name + " has died or hangs: " + now.trouble : "";
  if (now.incarnation != incarnations_.at(now.name))
    return now.name + " has died; see `coppice crashes`";
  for (const std::string& group : now.unreadable)
    if (judges_data && !baseline_.unreadable.contains(group))
      return now.name + " meets unreadable records of '" + group + '\'';
  if (!is_last_look || now.ready) return {};
  return now.name + " is no longer ready" + (now.reasons.empty() ? "" : ": " + now.reasons.front());
}

/// The restart itself can overload the cluster for a moment, so failures without crashes have to
/// go on for a second period.
std::string node_watch::judge_traffic(const std::string& node, const std::vector<node_row>& rows,
                                      period& current) const {
  const cluster_counters now = sample(rows);
  cluster_counters watched = increase(current.first, now);
  std::string failures = judge_failures(baseline_, watched, node);
  if (!failures.empty() && watched[node].crashes == 0 && !current.follows_failures) {
    std::this_thread::sleep_for(shortest_verdict);
    const cluster_counters further = increase(now, sample(rows));
    current = {now, !judge_failures(baseline_, further, node, evidence_level::suspicion).empty()};
    const auto has_traffic = [](const auto& x) { return x.second.traffic() > 0; };
    if (std::ranges::any_of(further, has_traffic))
      failures = judge_failures(baseline_, further, node);
  }
  return failures.empty() ? failures
                          : "since " + node + " was restarted, " + failures + "; see its log";
}

/// A singleton or a partition may first reach the new build on a node that was restarted earlier.
std::string node_watch::judge_restarted_nodes(const cluster_counters& now,
                                              evidence_level needed) const {
  for (const auto& [node, counters] : now) {
    const bool is_restarted = incarnations_.contains(node);
    if (std::string lost = judge_states(baseline_, node, counters, is_restarted); !lost.empty())
      return lost;
    if (!is_restarted) continue;
    std::string failures = judge_starts(baseline_, counters, needed);
    if (failures.empty()) failures = judge_messages(baseline_, counters, needed);
    if (!failures.empty()) return ("since " + node).append(" was restarted, ").append(failures);
  }
  return {};
}

/// One sequential client causes few failures, especially if each is followed by a backoff.
bool node_watch::is_suspect(const std::string& node, const cluster_counters& now,
                            const period& current) const {
  constexpr auto suspicion = evidence_level::suspicion;
  return !judge_failures(baseline_, increase(current.first, now), node, suspicion).empty() ||
         !judge_restarted_nodes(now, suspicion).empty();
}

std::string node_watch::watch(const node_row& started, bool judges_data) {
  using clock = std::chrono::steady_clock;
  constexpr std::chrono::milliseconds interval{250};
  if (duration_.count() == 0) return {};
  incarnations_[started.name] = started.incarnation;
  period current{sample(up_.survey().rows)};
  watched_counters& first = current.first[started.name];
  first = start_of_watch(baseline_, started.name, first);
  const clock::time_point since = clock::now();
  for (bool is_last = false; !is_last;) {
    std::this_thread::sleep_for(std::min(interval, duration_));
    const clock::duration watched = clock::now() - since;
    is_last = watched >= duration_;
    const std::vector<node_row> rows = up_.survey().rows;
    for (const node_row& row : rows) {
      if (!incarnations_.contains(row.name)) continue;
      std::string evidence = judge_process(row, judges_data, is_last);
      if (evidence.empty() && judges_data && row.name == started.name &&
          (is_last || watched >= shortest_verdict)) {
        evidence = judge_restarted_nodes(sample(rows), evidence_level::proof);
        if (evidence.empty()) evidence = judge_traffic(row.name, rows, current);
      }
      if (evidence.empty()) continue;
      for (const std::string& incident : row.incidents) evidence += "\n  " + incident;
      const auto age = started.up + std::chrono::ceil<std::chrono::milliseconds>(watched);
      for (const std::string& line : latest_failures(rows, age)) evidence += "\n  " + line;
      return evidence;
    }
    if (is_last && judges_data && watched < duration_ + longest_extension)
      is_last = !is_suspect(started.name, sample(rows), current);
  }
  return {};
}

}  // namespace coppice::command
