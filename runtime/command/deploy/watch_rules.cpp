// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/watch_rules.hpp>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <sstream>

namespace coppice::command {

namespace {

constexpr double fewest_failures = 3;
/// By how much the share of one node's failures must rise, besides three standard errors.
constexpr double share_margin = 0.1;

using counts_member = outcome_counts watched_counters::*;

/// `node`: empty for all.
outcome_counts sum_of(const cluster_counters& all, counts_member what, const std::string& node) {
  outcome_counts sum;
  for (const auto& [name, counters] : all) {
    if (!node.empty() && name != node) continue;
    sum.all += (counters.*what).all;
    sum.failed += (counters.*what).failed;
  }
  return sum;
}

double share_of(outcome_counts x) { return x.all > 0 ? x.failed / x.all : 0; }
std::string rounded(double x) { return std::to_string(std::llround(x)); }

std::string judge_share(const watch_baseline& before, const cluster_counters& watched,
                        counts_member what, const std::string& node) {
  const outcome_counts now = sum_of(watched, what, node);
  if (now.failed < fewest_failures) return {};
  const double margin = share_margin / static_cast<double>(node.empty() ? watched.size() : 1);
  // An outage that is over excuses nothing, but a few recent requests say too little.
  constexpr double enough_requests = 20;
  const bool needs_lifetime = sum_of(before.recent, what, {}).all < enough_requests;
  double worst = 0;
  for (const std::string& of : {node, std::string{}})
    for (const cluster_counters* const period :
         {&before.recent, needs_lifetime ? &before.lifetime : &before.recent}) {
      const outcome_counts then = sum_of(*period, what, of);
      const double share = share_of(then),
                   usual = std::max(
                       share, std::min(share_of(sum_of(before.lifetime, what, of)), share_margin));
      const double variance =
          usual * (1 - usual) * (1 / now.all + (then.all > 0 ? 1 / then.all : 0));
      if (share_of(now) <= share + margin + 3 * std::sqrt(variance)) return {};
      worst = std::max(worst, share);
    }
  return rounded(now.failed) + " of " + rounded(now.all) +
         (what == &watched_counters::responses ? " HTTP requests" : " deliveries") +
         (node.empty() ? " in the cluster" : "") + " have failed (" + rounded(100 * share_of(now)) +
         " %; before the restart " + rounded(100 * worst) + " %)";
}

/// Covers requests that come from actors, and so show in no share.
std::string judge_crashes(const watch_baseline& before, const watched_counters& now) {
  double rate = 0;
  for (const cluster_counters* const period : {&before.recent, &before.lifetime})
    for (const auto& [name, then] : *period)
      if (then.seconds > 0) rate = std::max(rate, then.crashes / then.seconds);
  const double expected = rate * now.seconds;
  if (now.crashes < 4 + 4 * expected ||
      now.crashes < share_margin / 10 * (now.responses.all + now.deliveries.all))
    return {};
  return "its actors have crashed " + rounded(now.crashes) + " times (before the restart " +
         rounded(expected) + " in that time)";
}

}  // namespace

watched_counters read_counters(std::string_view metrics) {
  watched_counters found;
  std::istringstream lines{std::string{metrics}};
  for (std::string line; std::getline(lines, line);) {
    const std::string name = line.substr(0, line.find_first_of("{ "));
    const double value = std::strtod(line.c_str() + (line.rfind(' ') + 1), nullptr);
    const auto count = [value](outcome_counts& in, bool is_failure) {
      in.all += value;
      if (is_failure) in.failed += value;
    };
    if (name == "coppice_uptime_seconds") found.seconds = value;
    if (name == "coppice_crashes_total") found.crashes = value;
    if (name == "coppice_http_responses_total")
      count(found.responses, line.find("code=\"5") != std::string::npos);
    if (name == "coppice_queue_handled_total") count(found.deliveries, false);
    if (name == "coppice_queue_failures_total") count(found.deliveries, true);
  }
  return found;
}

cluster_counters increase(const cluster_counters& from, const cluster_counters& to) {
  const auto minus = [](outcome_counts a, outcome_counts b) {
    return outcome_counts{a.all - b.all, a.failed - b.failed};
  };
  cluster_counters all;
  for (const auto& [name, now] : to) {
    if (!from.contains(name) || now.seconds < from.at(name).seconds) continue;
    const watched_counters& then = from.at(name);
    all[name] = {now.seconds - then.seconds, minus(now.responses, then.responses),
                 minus(now.deliveries, then.deliveries), now.crashes - then.crashes};
  }
  return all;
}

std::string judge_failures(const watch_baseline& before, const cluster_counters& watched,
                           const std::string& node) {
  for (const counts_member what : {&watched_counters::responses, &watched_counters::deliveries})
    for (const std::string& of : {node, std::string{}})
      if (std::string evidence = judge_share(before, watched, what, of); !evidence.empty())
        return evidence;
  return watched.contains(node) ? judge_crashes(before, watched.at(node)) : std::string{};
}

}  // namespace coppice::command
