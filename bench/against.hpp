// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "figures.hpp"
#include "process.hpp"
#include "table.hpp"

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <iostream>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

/// Two builds of our own programs, this one and that of another commit, measured in turns: is it
/// slower than it was? The machine's speed changes from minute to minute, so this build is measured
/// against itself too, in the same turns: what differs there is noise.
namespace coppice::bench {

/// What one row gave in one round: this build, the other one, this build again.
struct turn {
  figures before, other, after;

  /// Takes the output of a program that has measured all three, and has marked their lines with
  /// `1:`, `2:` and `3:`. Returns what is wrong with the output, or nothing.
  std::string add_numbered(const std::string& output) {
    for (const auto& [prefix, into] : {std::pair{"1:", &before}, {"2:", &other}, {"3:", &after}}) {
      std::istringstream lines(output);
      std::string own;
      for (std::string line; std::getline(lines, line);)
        if (line.starts_with(prefix)) own += line.substr(2) + '\n';
      if (auto failure = into->add(ours, own); !failure.empty()) return failure;
    }
    return {};
  }
};

struct comparison {
  std::string name;
  std::string unit;
  double ours = 0, other = 0;  ///< medians
  double ratio = 0;  ///< above 1: this build is better
  double noise = 0;  ///< by how much this build differed from itself at most

  bool slower() const { return ratio * (1 + noise) < 1; }
  bool faster() const { return ratio > 1 + noise; }
};

class comparisons {
 public:
  void add(const turn& t) {
    for (const metric& first : t.before.all()) {
      const auto a = first.median(ours), b = median_of(t.other, first),
                 c = median_of(t.after, first);
      if (!a || !b || !c || *a <= 0 || *b <= 0 || *c <= 0) continue;
      samples& s = find(first);
      // In the middle of the two lies the moment at which the other one was measured.
      const double mine = std::sqrt(*a * *c);
      s.ours.push_back(mine);
      s.other.push_back(*b);
      s.ratios.push_back(first.higher_is_better() ? mine / *b : *b / mine);
      s.noise = std::max(s.noise, std::max(*a / *c, *c / *a) - 1);
    }
  }

  std::vector<comparison> all() const {
    std::vector<comparison> found;
    for (const samples& s : all_)
      found.push_back({s.name, s.unit, median(s.ours), median(s.other), median(s.ratios), s.noise});
    return found;
  }

 private:
  struct samples {
    std::string name, unit;
    std::vector<double> ours{}, other{}, ratios{};
    double noise = 0;
  };

  static double median(std::vector<double> of) {
    std::sort(of.begin(), of.end());
    const auto middle = of.size() / 2;
    return of.size() % 2 == 1 ? of[middle] : (of[middle - 1] + of[middle]) / 2;
  }
  static std::optional<double> median_of(const figures& in, const metric& like) {
    for (const metric& each : in.all())
      if (each.name == like.name && each.unit == like.unit) return each.median(ours);
    return {};
  }
  samples& find(const metric& m) {
    for (samples& s : all_)
      if (s.name == m.name && s.unit == m.unit) return s;
    return all_.emplace_back(samples{m.name, m.unit});
  }

  std::vector<samples> all_;
};

/// A minimum ratio to a commit.
struct release_target {
  std::string_view commit, row;
  double ratio = 0;
};

inline constexpr release_target release_targets[] = {
    {"6398330", "increments_cluster", 2.5},
    {"6398330", "increments_http_cluster", 1.5},
    {"6398330", "queued_http_cluster", 2.0},
    {"6398330", "increment_latency", 1.0},
    {"6398330", "increment_latency_cluster", 1.0},
    {"9174f75", "increments_cluster", 1.5},
    {"9174f75", "increments_100k", 1.5},
    {"9174f75", "idempotent_64", 1.5},
    {"9174f75", "idempotent_hot", 4.0},
    {"9174f75", "transfers_pair", 8.0},
    {"9174f75", "increment_latency", 1.0},
    {"9174f75", "increment_latency_cluster", 1.0},
    // The last commit without tracing, to bound the cost of tracing while it is off.
    {"3dff419", "ping_pong", 0.97},
    {"3dff419", "ask", 0.97},
    // Release 0.6, to bound the cost of the scheduler's fairness. `counting` is a Savina row.
    {"0935fd14", "ping_pong", 0.95},
    {"0935fd14", "ask", 0.95},
    {"0935fd14", "fan_in_4", 0.95},
    {"0935fd14", "counting", 0.95},
    // Release 0.6 again, for the cost of the network.
    {"0935fd14", "route_plain", 1.5},
    {"0935fd14", "route_plain_500", 1.5},
    {"0935fd14", "route_durable", 1.25},
    {"0935fd14", "idle_cluster", 2.0},
    // Release 0.7, for a redundant service and for waking idle actors.
    {"2401b895", "increments_http_cluster", 1.3},
    {"2401b895", "queued_http_cluster", 1.3},
    {"2401b895", "increment_latency", 0.95},
    {"2401b895", "increment_latency_cluster", 0.95},
    {"2401b895", "big_one_worker", 1.4},
    {"2401b895", "chameneos_one_worker", 1.4},
};

inline std::optional<double> target_against(const std::string& commit, const std::string& row) {
  for (const release_target& each : release_targets)
    if (commit.starts_with(each.commit) && row == each.row) return each.ratio;
  return {};
}

inline void print_comparisons(const std::vector<comparison>& all, const std::string& other) {
  if (all.empty()) return;
  std::cout << "\nA ratio above 1 says that this build is better than " << other
            << ". Noise is by how much this build differed from itself at most.\n\n";
  std::vector<strings> lines = {{"row", "unit", "this", other, "ratio", "target", "noise", ""}};
  std::string slower;
  for (const comparison& c : all) {
    const auto target = target_against(other, c.name);
    std::string verdict = c.slower() ? "SLOWER" : c.faster() ? "faster" : "";
    if (target && c.ratio < *target) verdict += verdict.empty() ? "BELOW TARGET" : "; BELOW TARGET";
    lines.push_back({c.name, c.unit, readable(c.ours), readable(c.other), readable(c.ratio),
                     readable(target), readable(100 * c.noise) + " %", verdict});
    if (c.slower()) slower += (slower.empty() ? "" : ", ") + c.name;
  }
  print_table(lines);
  std::cout << (slower.empty() ? "\nNo row is worse by more than the noise.\n"
                               : "\nWorse by more than the noise: " + slower + "\n");
}

inline std::string to_json(const std::vector<comparison>& all) {
  std::ostringstream json;
  json << "[";
  const char* separator = "\n";
  for (const comparison& c : all) {
    json << separator << "  {\"name\": " << in_quotes(c.name) << ", \"unit\": " << in_quotes(c.unit)
         << ", \"ours\": " << number(c.ours) << ", \"other\": " << number(c.other)
         << ", \"ratio\": " << number(c.ratio) << ", \"noise\": " << number(c.noise) << "}";
    separator = ",\n";
  }
  json << "\n]\n";
  return json.str();
}

/// The commit that was asked for, in a work tree of its own below `build/`, which stays there for
/// the next time.
class other_build {
 public:
  /// `beside`: a folder of this build. Throws what is wrong.
  other_build(const std::filesystem::path& beside, const std::string& commit) {
    const auto answer = [&](strings command) {
      command.insert(command.begin(), {"git", "-C", beside.string()});
      auto said = run(command, std::chrono::seconds(60));
      if (!said.failure.empty()) return std::string{};
      return said.output.substr(0, said.output.find('\n'));
    };
    const std::filesystem::path top = answer({"rev-parse", "--show-toplevel"});
    if (top.empty()) throw std::runtime_error("--against needs the git repository of this build");
    const std::string full =
        answer({"rev-parse", "--verify", "--quiet", "--end-of-options", commit + "^{commit}"});
    if (full.empty()) throw bad_command_line("--against: there is no commit '" + commit + "'");
    name_ = full.substr(0, 9);
    tree_ = top / "build" / "against" / name_;
    build_ = tree_ / "build" / "release";
    std::cerr << "building " << name_ << " in " << tree_.string() << "\n";
    if (!std::filesystem::exists(tree_ / "CMakeLists.txt"))
      step({"git", "-C", top.string(), "worktree", "add", "--force", "--detach", tree_.string(),
            full});
  }

  const std::string& name() const { return name_; }

  /// Builds the commit's own row programs, and returns their directory.
  std::filesystem::path build_row_programs() const {
    build("-DCOPPICE_BENCH=ON", {"bench_coppice_rows", "bench_coppice_remote_rows"});
    return build_ / "bench";
  }

  /// Builds the counter service in the directory `sources` with the commit's libraries. Returns the
  /// paths of that program and of the commit's `coppice` command.
  strings build_service(const std::filesystem::path& sources) const {
    build("-DCMAKE_PROJECT_coppice_INCLUDE=" + (sources / "against.cmake").string(),
          {"against_counter_service", "coppice_command"});
    return {build_ / "against_counter_service", build_ / "runtime" / "coppice"};
  }

  /// The same for the network service. Empty if the commit is older than release 0.6.
  strings build_network_service(const std::filesystem::path& sources) const {
    const strings is_recent = {"git",           "-C",       tree_, "merge-base",
                               "--is-ancestor", "0935fd14", "HEAD"};
    if (!run(is_recent, std::chrono::seconds(60)).failure.empty()) return {};
    build("-DCMAKE_PROJECT_coppice_INCLUDE=" + (sources / "against.cmake").string(),
          {"against_network_service", "coppice_command"});
    return {build_ / "against_network_service", build_ / "runtime" / "coppice"};
  }

  /// Builds the Savina rows below `sources` with the commit's libraries, and returns the program.
  std::filesystem::path build_savina(const std::filesystem::path& sources) const {
    build("-DCMAKE_PROJECT_coppice_INCLUDE=" + (sources / "against.cmake").string(),
          {"against_savina"});
    return build_ / "against_savina";
  }

 private:
  void build(const std::string& option, const strings& targets) const {
    step({"cmake", "-S", tree_, "-B", build_, "--preset", "release", option});
    const auto jobs = std::to_string(std::max(1u, std::thread::hardware_concurrency()));
    strings command = {"cmake", "--build", build_, "--parallel", jobs, "--target"};
    command.insert(command.end(), targets.begin(), targets.end());
    step(command);
  }

  static void step(const strings& command) {
    const auto done = run(command, std::chrono::hours(2));
    if (done.failure.empty()) return;
    constexpr std::size_t shown = 4'000;
    const auto from = done.output.size() - std::min(done.output.size(), shown);
    throw std::runtime_error(command[0] + " for --against: " + done.failure + "\n" +
                             done.output.substr(from));
  }

  std::string name_;
  std::filesystem::path tree_, build_;
};

}  // namespace coppice::bench
