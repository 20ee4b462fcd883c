// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "figures.hpp"
#include "table.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <iostream>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// The rows of `./dev bench savina`, their results and their targets.
namespace coppice::bench {

struct savina_row {
  std::string_view name;
  bool in_suite = false;  ///< counts for the geometric mean
  bool has_peers = true;
};

inline constexpr savina_row savina_rows[] = {
    {.name = "ring", .in_suite = true},
    {.name = "counting", .in_suite = true},
    {.name = "throughput", .in_suite = true},
    {.name = "create", .in_suite = true},
    {.name = "fib", .in_suite = true},
    {.name = "chameneos", .in_suite = true},
    {.name = "big", .in_suite = true},
    {.name = "philosophers", .in_suite = true},
    {.name = "banking", .in_suite = true},
    {.name = "nqueens", .in_suite = true},
    {.name = "skynet"},
    {.name = "churn"},
    {.name = "churn_control"},
    {.name = "gather"},
    {.name = "audit_direct"},
    {.name = "banking_direct", .has_peers = false},
    {.name = "create_spawn", .has_peers = false},
    {.name = "fib_spawn", .has_peers = false},
};

class savina_results {
 public:
  using figure = std::optional<double>;

  figures& with(unsigned workers) { return by_workers_.at(workers - 1); }

  /// Has no samples if the figure was never reported.
  metric find(std::string_view name, unsigned workers) const {
    for (const metric& each : by_workers_.at(workers - 1).all())
      if (each.name == name) return each;
    return {};
  }

  void print(const std::vector<savina_row>& rows) const {
    std::cout << "\nMedian times in ms, with one worker and with two. A ratio above 1 means that "
                 "Coppice with\ntwo workers is faster than the peer's better time.\n\n";
    std::vector<strings> lines = {{"row", "Coppice 1", "2", "speed-up", "CAF 1", "2", "ratio",
                                   "OTP 1", "2", "ratio", "most lost 1", "2"}};
    for (const savina_row& each : rows) {
      const std::string row{each.name};
      strings& line = lines.emplace_back(strings{row});
      for (const figure value : {time(row, ours, 1), time(row, ours, 2), speed_up(row),
                                 time(row, caf, 1), time(row, caf, 2), ratio(row, caf),
                                 time(row, otp, 1), time(row, otp, 2), ratio(row, otp)})
        line.push_back(readable(value));
      for (const unsigned workers : {1U, 2U})
        line.push_back(lost(row, workers) ? number(lost(row, workers)) : "-");
    }
    print_table(lines);
    std::cout << "\n";
    print_targets();
  }

 private:
  static constexpr contender caf = caf_stealing;  // here it means the better of the two policies

  static figure quotient(figure a, figure b) { return a && b ? figure{*a / *b} : std::nullopt; }

  figure time(std::string_view row, contender who, unsigned workers) const {
    return who == caf ? find(row, workers).caf() : find(row, workers).median(who);
  }

  figure speed_up(std::string_view row) const {
    return quotient(time(row, ours, 1), time(row, ours, 2));
  }

  figure ratio(std::string_view row, contender peer) const {
    const figure one = time(row, peer, 1), two = time(row, peer, 2);
    return quotient(!one || (two && *two < *one) ? two : one, time(row, ours, 2));
  }

  /// The largest number of messages that one run lost.
  figure lost(const std::string& row, unsigned workers) const {
    const std::vector<double> counts = find(row + "_lost", workers).samples[ours];
    if (!counts.empty()) return *std::max_element(counts.begin(), counts.end());
    return time(row, ours, workers) ? figure{0} : std::nullopt;
  }

  /// Nothing unless every row of the suite has a ratio.
  figure geometric_mean(contender peer) const {
    double sum = 0, count = 0;
    for (const savina_row& each : savina_rows) {
      if (!each.in_suite) continue;
      const figure value = ratio(each.name, peer);
      if (!value) return {};
      sum += std::log(*value);
      ++count;
    }
    return std::exp(sum / count);
  }

  void print_targets() const {
    std::vector<strings> lines = {{"figure", "value", "target", ""}};
    enum bound { at_least, at_most };
    const auto add = [&](const std::string& name, figure value, bound kind, double target) {
      const bool is_met = kind == at_least ? value >= target : value <= target;
      const char* const verdict = is_met ? "met" : "MISSED";
      lines.push_back({name, readable(value),
                       (kind == at_least ? "at least " : "at most ") + number(target),
                       value ? verdict : "not measured"});
    };
    for (const std::string row : {"audit_direct", "nqueens"})
      add(row + ", lost messages", std::max(lost(row, 1), lost(row, 2)), at_most, 0);
    lines.push_back(
        {"ten rows, geometric mean against CAF", readable(geometric_mean(caf)), "", ""});
    add("ten rows, geometric mean against OTP", geometric_mean(otp), at_least, 3.5);
    add("create against OTP", ratio("create", otp), at_least, 1);
    add("fib against OTP", ratio("fib", otp), at_least, 1);
    add("skynet against OTP", ratio("skynet", otp), at_least, 1.2);
    for (const std::string row : {"chameneos", "philosophers"})
      add(row + ", speed-up", speed_up(row), at_least, 0.9);
    add("churn, time relative to churn_control",
        quotient(time("churn", ours, 2), time("churn_control", ours, 2)), at_most, 2);
    add("gather, speed-up", speed_up("gather"), at_least, 1.4);
    print_table(lines);
  }

  std::array<figures, 2> by_workers_;
};

}  // namespace coppice::bench
