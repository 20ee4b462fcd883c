// SPDX-License-Identifier: BSD-3-Clause

// Measures Coppice beside raw CAF and Erlang/OTP. Each row is run by a small program of its own
// kind, one process per row, the contenders back to back, the whole list once per round; what
// is shown are medians. Or beside the same programs of another commit. The protocol of those
// programs is described in bench/README.md.

#include "against.hpp"
#include "figures.hpp"
#include "load_schedule.hpp"
#include "options.hpp"
#include "process.hpp"
#include "table.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iomanip>
#include <iostream>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace {

namespace fs = std::filesystem;
using namespace coppice::bench;

// ---- what is expected ----------------------------------------------------------------------

// How much better than its peers a row has to be, and how near its reference. A new row is one line
// here and one function in each program that measures it.
struct target {
  std::string_view row;
  std::optional<double> caf{};
  std::optional<double> otp{};
  std::optional<double> reference{};
};

constexpr target targets[] = {
    {"ping_pong", 6.0, 5.0},
    {"ask", 5.0, 5.0},
    {"fan_in_4", 2.5, 1.2},
    {"ring", 6.0, 5.0},
    {"bytes", 2.7, 5.9},
    {"restart_1", 4.0, 3.0},
    {"idle_wake", 2.0, {}},
    {"idle_wake_p99", 1.0, {}},
    {"start", 2.5, 8.0},
    {"stop", 8.0, 40.0},
    {"owned_beside_10", {}, {}, 1.0},
    {"owned_beside_100k", {}, {}, 1.0},
    {"restart_1000", 3.0, 8.0},
    {"one_for_all", 8.0, 25.0},
    {"remote_rtt_p50", {}, 1 / 1.1, 1 / 1.25},
    {"remote_rtt_p50_tls", {}, {}, 1 / 1.15},
    {"remote_one_way_64", {}, 20.0},
    {"remote_one_way_4k", {}, 5.0},
    {"remote_one_way_4k_tls", {}, 2.5},
    {"broadcast", {}, 3.0},
    {"registry_add", {}, 2.0},
    {"registry_add_refs", {}, 2.0},
    {"registry_add_shared", {}, 2.0},
    {"registry_lookup", {}, {}, 0.5},
    {"registry_idle", {}, {}, 1.0},
    {"peers_16", {}, {}, 0.8},
    {"kill_to_unreachable", {}, {}, 1 / 4.0},
    {"group_rtt_p50", {}, {}, 0.9},
    {"guarded_ask", {}, {}, 0.4},
    {"guarded_rtt_p50", {}, {}, 0.95},
    {"http_door", {}, {}, 0.7},
    {"http_routes", {}, {}, 0.8},
    {"socket_echo", {}, {}, 0.6},
    {"tcp_echo", {}, 1.5},
    {"tcp_echo_16", {}, 5.0},
    {"http_client", {}, {}, 0.8},
    {"traced_http", {}, {}, 0.95},
    {"dashboards_10", {}, {}, 0.95},
    {"failover_p50", {}, 1.0},
    {"failover_p99", {}, 1.0},
    {"failover_hang", {}, 1.0},
    {"durable_64", {}, {}, 0.5},
    {"durable_512", {}, {}, 0.5},
    {"journal_append", {}, {}, 0.7},
    {"table_row", {}, {}, 5.0},
    {"indexed_change", {}, {}, 0.6},
    {"journal_paging", {}, {}, 0.5},
    {"index_paging", {}, {}, 0.5},
    {"table_activation", {}, {}, 0.9},
    {"bulk_append", {}, {}, 1 / 15.0},
    {"bulk_append_trimmed", {}, {}, 1 / 15.0},
    {"bulk_put", {}, {}, 1 / 15.0},
    {"bulk_erase", {}, {}, 1 / 15.0},
    {"bulk_update", {}, {}, 1 / 15.0},
    {"queue_put", {}, {}, 0.8},
    {"queue_through", {}, {}, 0.4},
    {"increments", {}, {}, 2.0},
    {"increments_cluster", {}, {}, 0.7},
    {"beside_large", {}, {}, 0.9},
    {"beside_large_cluster", {}, {}, 0.9},
    {"quorum_increments", {}, {}, 0.4},
    {"quorum_idempotent", {}, {}, 0.5},
    {"quorum_latency", {}, {}, 0.9},
    {"transfers", {}, {}, 0.2},
    {"transfers_hot", {}, {}, 0.2},
    {"activities", {}, {}, 0.8},
    {"confirmed_read", {}, {}, 1 / 2.5},
    {"overload_5x", {}, {}, 0.9},
    {"overload_20x", {}, {}, 0.9},
    {"overload_critical", {}, {}, 0.9},
    {"overload_http", {}, {}, 0.9},
    {"overload_cpu", {}, {}, 0.9},
    {"overload_sweep", {}, {}, 0.9},
    {"overload_hot_key", {}, {}, 0.9},
    {"isolated_ask", {}, 1.0, 1 / 3.0},
    {"isolated_poison", {}, {}, 0.8},
};

// Limits for our own figures that the driver itself knows of; the other guards bring theirs.
constexpr std::pair<std::string_view, double> own_limits[] = {
    {"fan_in_4_rss", 32},
    {"hang_to_suspect", 1'000},
    {"hang_to_unreachable", 5'000},
    {"hang_to_suspect_loopback", 300},
    {"hang_to_unreachable_loopback", 600},
    {"slow_receiver", 64},
    {"slow_receiver_sender", 64},
    {"failover_p50", 100},
    {"failover_p99", 300},
    {"failover_hang", 1'000},
    {"tcp_idle_1500", 4'096},
    {"tcp_idle_15000", 4'096},
    {"route_serial_stage", 0.25},
    {"idle_cpu_tcp", 1.5},
    {"idle_cpu_tls", 1.5},
    {"idle_cpu_http", 1.5},
    {"idle_cpu_https", 1.5},
    {"idle_cpu_stream", 1.5},
    {"idle_cpu_websocket", 1.5},
    {"queued_http_disk", 2.5},
    {"takeover_100k", 10},
    {"queue_backlog", 200},
    {"drained_file", 100},
    {"deliver_p50", 5},
    {"reminders_million", 50},
    {"reminders_million_cpu", 1},
    {"reminders_burst", 2},
    {"overload_critical_failed", 1},
    {"pool_growth", 600},
    {"pool_growth_cpu", 2.25},
    {"isolated_restart_p99", 100},
    {"isolated_restart_descriptors", 0},
    {"isolated_restart_memory", 1},
    {"isolated_restart_zombies", 0},
    {"isolated_poison_failed", 0},
    {"registry_remove", 1'000},
    {"registry_remove_1m", 10'000},
    {"registry_remove_growth", 15},
    {"registry_return", 1'000},
    {"registry_return_1m", 10'000},
    {"registry_return_growth", 15},
    {"compile_actor_hpp", 1},
};

// Limits that every round must keep, because a median would hide a rare violation.
constexpr std::pair<std::string_view, double> limits_of_each_round[] = {
    {"registry_return_silence", 200},  {"registry_return_1m_silence", 200},
    {"registry_return_suspicions", 0}, {"registry_return_1m_suspicions", 0},
    {"registry_return_bypasses", 0},   {"registry_return_1m_bypasses", 0},
};

// Limits that all `overload_` rows share, by the end of the figure's name.
constexpr std::pair<std::string_view, double> overload_limits[] = {
    {"_late", 2},     {"_recovery", request_deadline}, {"_unrelated_p99", 100}, {"_rss", 2},
    {"_lag_p99", 20},
};

constexpr std::string_view compile_guard = "compile_actor_hpp";
constexpr std::string_view cost_ledger = "cost_ledger";

// This row takes minutes and does not depend on the machine's speed, so it runs in one round only.
constexpr std::string_view long_row = "drained_file";
constexpr int long_row_timeouts = 5;

// OTP runs these rows in one round only: they are slow there, and no target depends on its figures.
constexpr std::string_view rows_with_one_otp_round[] = {"registry_lookup", "registry_remove",
                                                        "registry_idle", "registry_bytes"};

// Guards and the ledger are steadier than the rows, and there are many of them.
constexpr int most_guard_rounds = 3;

// ---- contenders ----------------------------------------------------------------------------

constexpr std::array<std::string_view, contenders> titles = {"ours", "CAF stealing", "CAF sharing",
                                                             "OTP", "reference"};

struct program {
  strings before_row;
  strings after_row{};
  strings rows{};

  strings command(std::string_view row) const {
    auto words = before_row;
    words.emplace_back(row);
    words.insert(words.end(), after_row.begin(), after_row.end());
    return words;
  }
  bool has(std::string_view row) const {
    return std::find(rows.begin(), rows.end(), row) != rows.end();
  }
};

// ---- the run -------------------------------------------------------------------------------

// What one invocation knows: the programs, what is to be run, and what came out.
class bench {
 public:
  bench(const options& chosen, fs::path folder) : options_(chosen), folder_(std::move(folder)) {
    find_our_programs();
    // A 99th percentile is not run by itself: the row of its median reports it.
    for (const auto& each : targets)
      if (!each.row.ends_with("_p99")) rows_.emplace_back(each.row);
    for (const auto& mine : programs_[ours])
      for (const auto& row : mine.rows)
        if (std::find(rows_.begin(), rows_.end(), row) == rows_.end()) rows_.push_back(row);
  }

  // Everything that --rows may name.
  strings names() const {
    auto all = rows_;
    for (const auto& [name, limit] : guards_) all.push_back(name);
    all.emplace_back(compile_guard);
    all.emplace_back(cost_ledger);
    return all;
  }

  void select(const strings& wanted) {
    auto known = names();
    for (const auto& name : wanted)
      if (std::find(known.begin(), known.end(), name) == known.end())
        throw bad_command_line("unknown row '" + name + "'; --list shows all");
    if (!wanted.empty()) selected_ = wanted;
  }

  void run_all() {
    find_peers();
    print_machine();
    for (int round = 1; round <= options_.rounds; ++round) {
      std::cerr << "round " << round << " of " << options_.rounds << ":";
      for (const auto& row : rows_)
        if (is_due(row, round)) run_row(row, round);
      std::cerr << "\n";
    }
    std::cerr << "guards:";
    for (int round = 1; round <= std::min(options_.rounds, most_guard_rounds); ++round) {
      for (const auto& [guard, limit] : guards_)
        if (chosen(guard)) {
          announce(guard);
          measure(ours, guarded().command(guard), guard, round, guard_figures_);
        }
      if (!chosen(cost_ledger)) continue;
      announce(cost_ledger);
      measure(ours, guarded().command(cost_ledger), cost_ledger, round, ledger_figures_);
    }
    if (chosen(compile_guard)) time_compiler();
    std::cerr << "\n";
  }

  // Each row: this build, the other one, this one again; all rows once per round.
  void run_against(const other_build& other) {
    auto mine = programs_in(folder_);
    std::vector<program> theirs;
    if (has_chosen_row(mine)) theirs = programs_in(other.build_row_programs());
    if (auto service = optional_rows("bench_service_rows"); service && has_chosen_row({*service})) {
      service->after_row = {BENCH_SERVICE, BENCH_COMMAND};
      service->rows = split(query(*service, "--list"), '\n');
      mine.push_back(*service);
      service->after_row = other.build_service(BENCH_SOURCES);
      theirs.push_back(*service);
    }
    const auto network = network_rows_against(other);
    for (int round = 1; round <= options_.rounds; ++round) {
      std::cerr << "round " << round << " of " << options_.rounds << ":";
      for (const auto& row : names()) {
        if (!is_due(row, round)) continue;
        announce(row);
        if (network && network->has(row)) {
          compare_in_one_run(*network, row, round);
          continue;
        }
        const auto *here = program_for(mine, row), *there = program_for(theirs, row);
        if (!here || !there) {
          std::cerr << (here ? " (not in " + other.name() + ")" : " (no program's row)");
          continue;
        }
        turn t;
        if (measure(ours, here->command(row), row, round, t.before) &&
            measure(ours, there->command(row), row, round, t.other) &&
            measure(ours, here->command(row), row, round, t.after))
          comparisons_.add(t);
      }
      std::cerr << "\n";
    }
  }

  void print_tables() const;
  void print_failures() const;
  void write_json() const;
  const comparisons& compared() const { return comparisons_; }
  bool failed() const { return !failures_.empty(); }

 private:
  bool chosen(std::string_view name) const {
    return selected_.empty() ||
           std::find(selected_.begin(), selected_.end(), name) != selected_.end();
  }

  bool is_due(std::string_view row, int round) const {
    return chosen(row) && (row != long_row || round == 1);
  }
  bool has_chosen_row(const std::vector<program>& all) const {
    const strings known = names();
    return std::any_of(known.begin(), known.end(),
                       [&](const auto& row) { return chosen(row) && program_for(all, row); });
  }

  // What a program prints about itself; a program that cannot even do this ends the run.
  std::string query(const program& asked, std::string_view question) const {
    auto answer = run(asked.command(question), std::chrono::seconds(30));
    if (!answer.failure.empty())
      throw std::runtime_error(asked.before_row.front() + " " + std::string(question) + ": " +
                               answer.failure);
    return answer.output;
  }

  std::vector<program> programs_in(const fs::path& folder) const {
    std::vector<program> found = {
        {.before_row = {(folder / "bench_coppice_rows").string()}},
        {.before_row = {(folder / "bench_coppice_remote_rows").string()},
         .after_row = {std::to_string(options_.slow_receiver.count())}},
    };
    for (auto& each : found) each.rows = split(query(each, "--list"), '\n');
    return found;
  }

  // Empty if that program has not been built.
  std::optional<program> optional_rows(const char* name) const {
    program found{.before_row = {(folder_ / name).string()}};
    if (!fs::exists(found.before_row.front())) return {};
    found.rows = split(query(found, "--list"), '\n');
    return found;
  }

  // The network rows for this build's service. Empty if they have not been built.
  std::optional<program> network_rows() const {
    auto found = optional_rows("bench_network_rows");
    if (found)
      found->after_row = {(folder_ / "bench_network_service").string() + "," BENCH_COMMAND};
    return found;
  }

  // The same for this build, the other one, and this one again. Empty if there is nothing to run.
  std::optional<program> network_rows_against(const other_build& other) const {
    auto found = network_rows();
    if (!found || !has_chosen_row({*found})) return {};
    const strings theirs = other.build_network_service(BENCH_SOURCES);
    if (theirs.empty()) return {};
    const std::string mine = found->after_row.front();
    found->after_row = {mine, theirs[0] + "," + theirs[1], mine};
    return found;
  }

  void compare_in_one_run(const program& all_builds, const std::string& row, int round) {
    auto result = run(all_builds.command(row), 3 * options_.timeout);
    turn t;
    if (result.failure.empty()) result.failure = t.add_numbered(result.output);
    if (result.failure.empty()) comparisons_.add(t);
    else fail(ours, row, round, result.failure);
  }

  void find_our_programs() {
    programs_[ours] = programs_in(folder_);
    for (const auto& built : {optional_rows("bench_service_rows"), network_rows()})
      if (built) programs_[ours].push_back(*built);
    for (const auto& line : split(query(guarded(), "--list-guards"), '\n')) {
      std::istringstream words(line);
      std::string name;
      double limit = 0;
      words >> name;
      guards_[name] = words >> limit ? std::optional(limit) : std::nullopt;
    }
    std::erase_if(programs_[ours].front().rows, [&](const std::string& row) {
      return guards_.contains(row) || row == cost_ledger;
    });
  }

  // The first of our programs also measures the guards and the ledger.
  const program& guarded() const { return programs_[ours].front(); }

  // Which of these programs knows the row.
  static const program* program_for(const std::vector<program>& all, std::string_view row) {
    for (const auto& each : all)
      if (each.has(row)) return &each;
    return nullptr;
  }

  void find_peers() {
    for (auto [who, policy] : {std::pair{caf_stealing, "stealing"}, {caf_sharing, "sharing"}}) {
      program peer{.before_row = {(folder_ / "bench_caf_rows").string()}};
      peer.rows = split(query(peer, "--list"), '\n');
      caf_version_ = query(peer, "--version");
      peer.after_row = {policy};
      programs_[who] = {peer};
    }
    if (!in_path("erl") || !in_path("erlc")) {
      otp_version_ =
          "no Erlang/OTP: erl and erlc are not in PATH, its columns stay empty "
          "(Debian: erlang-base)\n";
      return;
    }
    for (const char* module :
         {"otp_rows.erl", "otp_remote_rows.erl", "otp_registry_rows.erl", "otp_echo.erl"}) {
      auto source = (folder_ / module).string();
      auto compiled = run({"erlc", "-o", scratch_.path().string(), source}, options_.timeout);
      if (!compiled.failure.empty())
        throw std::runtime_error("erlc " + source + ": " + compiled.failure + "\n" +
                                 compiled.output);
    }
    program peer{.before_row = {"erl", "-noshell", "-pa", scratch_.path().string(), "-s",
                                "otp_rows", "main", "-extra"}};
    peer.rows = split(query(peer, "--list"), '\n');
    otp_version_ = query(peer, "--version");
    programs_[otp] = {peer};
    // The network rows start OTP's server themselves, so that it takes turns with ours.
    for (program& mine : programs_[ours])
      if (mine.has("tcp_echo"))
        mine.after_row.insert(mine.after_row.end(), {"--otp", scratch_.path().string()});
  }

  static void announce(std::string_view row) { std::cerr << " " << row << std::flush; }

  void run_row(const std::string& row, int round) {
    announce(row);
    if (!program_for(programs_[ours], row)) fail(ours, row, round, "no program knows this row");
    for (int i = 0; i < contenders; ++i) {
      auto who = static_cast<contender>(i);
      if (who == otp && round > 1 && std::ranges::count(rows_with_one_otp_round, row) > 0) continue;
      if (const auto* knows = program_for(programs_[who], row); knows && !has_hung(who, row))
        measure(who, knows->command(row), row, round, row_figures_);
    }
  }

  // False: there is no figure.
  bool measure(contender who, const strings& command, std::string_view row, int round,
               figures& into) {
    auto result = run(command, options_.timeout * (row == long_row ? long_row_timeouts : 1));
    // A peer that cannot do a row in time is a finding. Later rounds do not wait for it again.
    if (result.hung && who != ours) {
      hung_.emplace(who, row);
      std::cerr << " (" << remark(who, row) << ")" << std::flush;
      return false;
    }
    if (result.failure.empty()) result.failure = into.add(who, result.output);
    if (!result.failure.empty()) fail(who, row, round, result.failure);
    return result.failure.empty();
  }

  bool has_hung(contender who, std::string_view row) const {
    return hung_.contains({who, std::string(row)});
  }

  // What is to be said of a row that a peer did not end; empty if it did.
  std::string remark(contender who, std::string_view row) const {
    if (!has_hung(who, row)) return {};
    std::ostringstream text;
    text << titles[who] << ": no end within " << options_.timeout.count() << " s";
    return text.str();
  }

  void fail(contender who, std::string_view row, int round, const std::string& why) {
    std::ostringstream text;
    text << titles[who] << ", " << row << ", round " << round << ": " << why;
    failures_.push_back(text.str());
    std::cerr << "\nfailed: " << text.str() << "\n";
  }

  void time_compiler();
  void print_machine() const;
  void print_guards() const;
  void print_ledger() const;

  options options_;
  fs::path folder_;
  scratch_folder scratch_;
  std::array<std::vector<program>, contenders> programs_;
  std::set<std::pair<contender, std::string>> hung_;  // rows that a peer did not end in time
  std::string caf_version_;
  std::string otp_version_;
  strings rows_;
  strings selected_;
  std::map<std::string, std::optional<double>> guards_;
  figures row_figures_;
  figures guard_figures_;
  figures ledger_figures_;
  comparisons comparisons_;
  strings failures_;
};

void bench::time_compiler() {
  // A compiler cache would be measured instead.
  setenv("CCACHE_DISABLE", "1", 1);
  auto source = (scratch_.path() / "only_actor.cpp").string();
  std::ofstream(source) << "#include <coppice/actors/actor.hpp>\n";
  strings command = {BENCH_CXX, "-std=c++23", "-O2", "-c", "-o", "/dev/null"};
  for (const auto& folder : split(BENCH_INCLUDES, ':'))
    command.insert(command.end(), {"-I", folder});
  command.push_back(source);
  for (int round = 1; round <= 3; ++round) {
    auto start = std::chrono::steady_clock::now();
    auto result = run(command, options_.timeout);
    std::chrono::duration<double> taken = std::chrono::steady_clock::now() - start;
    if (result.failure.empty())
      guard_figures_.add(ours,
                         std::string(compile_guard) + " " + std::to_string(taken.count()) + " s\n");
    else return fail(ours, compile_guard, round, result.failure);
  }
}

// ---- tables --------------------------------------------------------------------------------

target target_of(const std::string& row) {
  for (const auto& each : targets)
    if (each.row == row) return each;
  return {row};
}

bool below(std::optional<double> ratio, std::optional<double> wanted) {
  return ratio && wanted && *ratio < *wanted;
}

void add_remark(std::string& remarks, const std::string& remark) {
  if (!remark.empty()) remarks += (remarks.empty() ? "" : "; ") + remark;
}

// The verdict on a figure, followed by the variant that it comes from.
std::string remarks_on(const metric& figure, std::string verdict) {
  if (!figure.variant.empty()) add_remark(verdict, "worst: " + figure.variant);
  return verdict;
}

std::string first_line_of(const char* file, std::string_view field) {
  std::ifstream stream(file);
  for (std::string line; std::getline(stream, line);)
    if (line.starts_with(field) && line.find(':') != std::string::npos)
      return line.substr(std::min(line.size(), line.find(':') + 2));
  return "unknown CPU";
}

void bench::print_machine() const {
#ifdef __clang__
  constexpr const char* compiler = "";
#else
  constexpr const char* compiler = "g++ ";
#endif
  auto bare = [](const std::string& line) { return line.substr(0, line.find('\n')); };
  std::cout << "machine: " << first_line_of("/proc/cpuinfo", "model name") << ", "
            << std::thread::hardware_concurrency() << " cores, " << compiler << __VERSION__ << ", "
            << bare(caf_version_) << ", " << bare(otp_version_) << "\n"
            << std::flush;
}

void bench::print_tables() const {
  if (!row_figures_.all().empty()) {
    std::cout << "\nMedians; rounds: " << options_.rounds
              << ". A ratio above 1 says that we are better; CAF's is to its better "
                 "policy. Ref is what ours measured beside it.\n\n";
    std::vector<strings> lines = {{"row", "unit", "ours", "CAF stealing", "CAF sharing", "OTP",
                                   "ref", "ratio CAF", "target CAF", "ratio OTP", "target OTP",
                                   "ratio ref", "target ref", ""}};
    for (const auto& row : row_figures_.worst_variants()) {
      auto wanted = target_of(row.name);
      auto caf = row.ratio_to(row.caf()), erlang = row.ratio_to(row.median(otp)),
           beside = row.ratio_to(row.median(reference));
      bool missed =
          below(caf, wanted.caf) || below(erlang, wanted.otp) || below(beside, wanted.reference);
      std::string remarks = remarks_on(row, missed ? "BELOW TARGET" : "");
      for (auto who : {caf_stealing, caf_sharing, otp}) add_remark(remarks, remark(who, row.name));
      lines.push_back({row.name, row.unit, readable(row.median(ours)),
                       readable(row.median(caf_stealing)), readable(row.median(caf_sharing)),
                       readable(row.median(otp)), readable(row.median(reference)), readable(caf),
                       readable(wanted.caf), readable(erlang), readable(wanted.otp),
                       readable(beside), readable(wanted.reference), remarks});
    }
    print_table(lines);
  }
  print_guards();
  print_ledger();
}

void bench::print_guards() const {
  std::vector<strings> lines = {{"guard", "unit", "ours", "limit", ""}};
  auto limit_of = [this](const std::string& name) -> std::optional<double> {
    for (const auto& [limited, limit] : own_limits)
      if (limited == name) return limit;
    for (const auto& [ending, limit] : overload_limits)
      if (name.starts_with("overload_") && name.ends_with(ending)) return limit;
    auto found = guards_.find(name);
    return found == guards_.end() ? std::nullopt : found->second;
  };
  auto add = [&](const metric& guard, std::optional<double> limit) {
    auto mine = guard.median(ours);
    bool over = mine && limit && *mine > *limit;
    lines.push_back({guard.name, guard.unit, readable(mine), readable(limit),
                     remarks_on(guard, over ? "OVER ITS LIMIT" : "")});
  };
  for (const auto& row : row_figures_.worst_variants())
    if (auto limit = limit_of(row.name)) add(row, limit);
  for (metric row : row_figures_.all())
    for (const auto& [limited, limit] : limits_of_each_round) {
      if (limited != row.name || row.samples[ours].empty()) continue;
      row.samples[ours].assign(1, std::ranges::max(row.samples[ours]));
      row.variant = "of all rounds";
      add(row, limit);
    }
  for (const auto& guard : guard_figures_.all()) add(guard, limit_of(guard.name));
  if (lines.size() == 1) return;
  std::cout << "\nGuards: our own figures and what they may be at most.\n\n";
  print_table(lines);
}

void bench::print_ledger() const {
  if (ledger_figures_.all().empty()) return;
  std::map<std::string, std::map<std::string, std::optional<double>>> prices;
  strings features;
  for (const auto& price : ledger_figures_.all()) {
    auto feature = price.name.substr(price.name.find(':') + 1);
    if (!prices.contains(feature)) features.push_back(feature);
    prices[feature][price.unit] = price.median(ours);
  }
  std::vector<strings> lines = {{"feature", "ns", "bytes", ""}};
  for (const auto& feature : features)
    lines.push_back(
        {feature, readable(prices[feature]["ns"]), readable(prices[feature]["bytes"]), ""});
  std::cout << "\nCost ledger: what each feature adds to one event.\n\n";
  print_table(lines);
}

void bench::print_failures() const {
  if (failures_.empty()) return;
  std::cout << "\nFailed runs (their figures are missing above):\n";
  for (const auto& each : failures_) std::cout << "  " << each << "\n";
}

// ---- JSON ----------------------------------------------------------------------------------

// Whoever reads the file sees the old content or the whole new one.
void write_atomically(const std::string& file, const std::string& content) {
  auto draft = file + ".tmp" + std::to_string(getpid());
  std::ofstream stream(draft);
  stream << content;
  stream.close();
  std::error_code error;
  if (stream) fs::rename(draft, file, error);
  if (!stream || error) {
    std::error_code ignored;
    fs::remove(draft, ignored);
    throw std::runtime_error("cannot write " + file + ": " +
                             (error ? error.message() : std::strerror(errno)));
  }
}

// A wrong path should be known before minutes of measuring, not after.
void check_writable(const std::string& file) {
  auto draft = file + ".tmp" + std::to_string(getpid());
  bool writable = !fs::is_directory(file) && std::ofstream(draft).is_open();
  std::error_code ignored;
  fs::remove(draft, ignored);
  if (!writable) throw bad_command_line("--json: cannot write '" + file + "'");
}

void bench::write_json() const {
  write_atomically(options_.json, to_json({&row_figures_, &guard_figures_, &ledger_figures_}));
}

int bench_main(int argc, char** argv) {
  auto chosen = parse(argc, argv);
  bench all(chosen, fs::read_symlink("/proc/self/exe").parent_path());
  if (chosen.list) {
    for (const auto& name : all.names()) std::cout << name << "\n";
    return 0;
  }
  all.select(chosen.rows);
  if (!chosen.json.empty()) check_writable(chosen.json);
  if (!chosen.against.empty()) {
    const other_build other{fs::read_symlink("/proc/self/exe").parent_path(), chosen.against};
    all.run_against(other);
    const auto found = all.compared().all();
    print_comparisons(found, other.name());
    all.print_failures();
    if (!chosen.json.empty()) write_atomically(chosen.json, to_json(found));
    return all.failed() ? 1 : 0;
  }
  all.run_all();
  all.print_tables();
  all.print_failures();
  if (!chosen.json.empty()) all.write_json();
  return all.failed() ? 1 : 0;
}

}  // namespace

int main(int argc, char** argv) {
  try {
    return bench_main(argc, argv);
  } catch (const bad_command_line& error) {
    std::cerr << "coppice_bench: " << error.what() << "\n" << usage;
    return 2;
  } catch (const std::exception& error) {
    std::cerr << "coppice_bench: " << error.what() << "\n";
    return 1;
  }
}
