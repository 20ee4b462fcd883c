// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/watch_rules.hpp>

#include <coppice/actors/detail/failure_type_private.hpp>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdlib>
#include <sstream>

namespace coppice::command {

namespace {

constexpr double fewest_failures(evidence_level x) { return x == evidence_level::proof ? 3 : 1; }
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

const char* unit_of(counts_member what) {
  if (what == &watched_counters::frames) return " WebSocket frames";
  if (what == &watched_counters::connections) return " TCP connections";
  return what == &watched_counters::responses ? " HTTP requests" : " deliveries";
}

std::string judge_share(const watch_baseline& before, const cluster_counters& watched,
                        counts_member what, const std::string& node, evidence_level needed) {
  const outcome_counts now = sum_of(watched, what, node);
  if (now.failed < fewest_failures(needed)) return {};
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
  return rounded(now.failed) + " of " + rounded(now.all) + unit_of(what) +
         (node.empty() ? " in the cluster" : "") + " have failed (" + rounded(100 * share_of(now)) +
         " %; before the restart " + rounded(100 * worst) + " %)";
}

/// The highest rate per second that any node had.
double rate_before(const watch_baseline& before, double watched_counters::*what) {
  double rate = 0;
  for (const cluster_counters* const period : {&before.recent, &before.lifetime})
    for (const auto& [name, then] : *period)
      if (then.seconds > 0) rate = std::max(rate, then.*what / then.seconds);
  return rate;
}

/// Covers requests that come from actors, and so show in no share.
std::string judge_crashes(const watch_baseline& before, const watched_counters& now) {
  const double expected = rate_before(before, &watched_counters::crashes) * now.seconds;
  if (now.crashes < 4 + 4 * expected || now.crashes < share_margin / 10 * now.traffic()) return {};
  return "its actors have crashed " + rounded(now.crashes) + " times (before the restart " +
         rounded(expected) + " in that time)";
}

bool has_failed_to_start(const watch_baseline& before, const std::string& group) {
  const auto has_streak = [&group](const auto& node) {
    return node.second.failing_starts.contains(group);
  };
  return std::ranges::any_of(before.lifetime, has_streak);
}

/// The value of the first label in a line of `/metrics`. Empty if it has none.
std::string first_label(std::string_view line) {
  std::string value;
  const std::size_t quote = line.find('"');
  if (quote == std::string_view::npos) return value;
  for (std::size_t i = quote + 1; i + 1 < line.size() && line[i] != '"'; ++i) {
    if (line[i] == '\\') ++i;
    value += line[i];
  }
  return value;
}

}  // namespace

watched_counters read_counters(std::string_view metrics) {
  watched_counters found;
  std::map<std::string, double> failures;  // by kind
  std::istringstream lines{std::string{metrics}};
  for (std::string line; std::getline(lines, line);) {
    const std::string name = line.substr(0, line.find_first_of("{ "));
    const double value = std::strtod(line.c_str() + (line.rfind(' ') + 1), nullptr);
    const auto count = [value](outcome_counts& in, bool is_failure) {
      in.all += value;
      if (is_failure) in.failed += value;
    };
    if (name == "coppice_uptime_seconds") found.seconds = value;
    if (name == "coppice_http_responses_total")
      count(found.responses, line.find("code=\"5") != std::string::npos);
    if (name == "coppice_queue_handled_total") count(found.deliveries, false);
    if (name == "coppice_queue_failures_total") count(found.deliveries, true);
    if (name == "coppice_http_frames_total") count(found.frames, false);
    if (name == "coppice_tcp_starts_total")
      count(found.connections, line.find("outcome=\"failed\"") != std::string::npos);
    if (name == "coppice_failures_total") failures[first_label(line)] = value;
    if (name == "coppice_consumer_requests_crashed_total") found.crashed_requests = value;
    if (name == "coppice_unreadable_messages_total") found.unreadable = value;
    if (name == "coppice_refused_states_total") found.refused_states += value;
    if (name == "coppice_failing_starts") found.failing_starts[first_label(line)] = value;
  }
  found.crashes = failures[std::string{traits_of(detail::failure_type::crash).name}];
  found.extra_retries = failures[std::string{traits_of(detail::failure_type::extra_retry).name}];
  found.frames = {found.frames.all,
                  failures[std::string{traits_of(detail::failure_type::frame).name}]};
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
                 minus(now.deliveries, then.deliveries), now.crashes - then.crashes,
                 minus(now.frames, then.frames)};
    all[name].connections = minus(now.connections, then.connections);
    all[name].extra_retries = now.extra_retries - then.extra_retries;
    all[name].crashed_requests = now.crashed_requests - then.crashed_requests;
    all[name].unreadable = now.unreadable - then.unreadable;
  }
  return all;
}

watched_counters start_of_watch(const watch_baseline& before, const std::string& node,
                                const watched_counters& ready) {
  // A node may refuse requests until it is ready. Some actors crash at every start, for example
  // until a peer is connected, so the crashes of the previous process excuse as many.
  const double earlier_crashes =
      before.lifetime.contains(node) ? before.lifetime.at(node).crashes : 0;
  return {.seconds = ready.seconds,
          .responses = ready.responses,
          .crashes = std::min(ready.crashes, earlier_crashes),
          .frames = ready.frames,
          .connections = ready.connections};
}

std::string judge_failures(const watch_baseline& before, const cluster_counters& watched,
                           const std::string& node, evidence_level needed) {
  for (const counts_member what : {&watched_counters::responses, &watched_counters::frames,
                                   &watched_counters::deliveries, &watched_counters::connections})
    for (const std::string& of : {node, std::string{}})
      if (std::string evidence = judge_share(before, watched, what, of, needed); !evidence.empty())
        return evidence;
  if (!watched.contains(node)) return {};
  // The handler of a failed extra retry may have asked an actor on this node, which has thrown.
  double extra_retries = 0, crashed_requests = 0;
  for (const auto& [name, counters] : watched) {
    extra_retries += counters.extra_retries;
    crashed_requests += counters.crashed_requests;
  }
  watched_counters own = watched.at(node);
  own.crashes -= std::min(extra_retries, crashed_requests);
  return judge_crashes(before, own);
}

std::string judge_messages(const watch_baseline& before, const watched_counters& now,
                           evidence_level needed) {
  const double expected = rate_before(before, &watched_counters::unreadable) * now.seconds;
  // One unreadable activity blocks all later ones of its caller, which then cause no failures.
  if (now.unreadable < (expected > 0 ? fewest_failures(needed) + 4 * expected : 1)) return {};
  return rounded(now.unreadable) +
         " deliveries have failed because its build cannot read their messages";
}

std::string judge_states(const watch_baseline& before, const std::string& node,
                         const watched_counters& now, bool is_restarted) {
  const bool has_earlier = !is_restarted && before.lifetime.contains(node);
  if (now.refused_states <= (has_earlier ? before.lifetime.at(node).refused_states : 0)) return {};
  return "in-memory state could not move to " + node + "; its log has the keys and the causes";
}

std::string judge_starts(const watch_baseline& before, const watched_counters& now,
                         evidence_level needed) {
  for (const auto& [group, failures] : now.failing_starts)
    if (failures >= fewest_failures(needed) && !has_failed_to_start(before, group))
      return group + " has failed to start " + rounded(failures) + " times in a row";
  return {};
}

}  // namespace coppice::command
