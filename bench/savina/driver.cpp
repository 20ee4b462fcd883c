// SPDX-License-Identifier: BSD-3-Clause
// Runs the Savina row programs in alternating rounds, and prints the tables; see README.md.
#include "against.hpp"
#include "process.hpp"
#include "results.hpp"
#include "rows.hpp"

#include <chrono>
#include <exception>
#include <filesystem>
#include <iostream>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace {

using namespace coppice::bench;
using namespace std::chrono_literals;
namespace fs = std::filesystem;

constexpr const char* savina_usage =
    "usage: ./dev bench savina [--rounds N] [--rows a,b,...] [--against COMMIT]\n";
constexpr const char* coppice_program = SAVINA_BUILD "/savina_coppice";
constexpr const char* caf_program = SAVINA_BUILD "/savina_caf";
constexpr auto timeout = 90s, peer_timeout = 15s;

struct savina_options {
  int rounds = 3;
  std::vector<savina_row> rows{std::begin(savina_rows), std::end(savina_rows)};
  std::string against;
};

std::vector<savina_row> rows_named(const std::string& names) {
  std::string known;
  for (const savina_row& each : savina_rows) known.append(" ").append(each.name);
  std::vector<savina_row> rows;
  for (const std::string& name : split(names, ',')) {
    const savina_row* const row = find_row(savina_rows, name);
    if (!row) throw bad_command_line("unknown row '" + name + "'; choose from:" + known);
    rows.push_back(*row);
  }
  if (rows.empty()) throw bad_command_line("--rows needs names separated by commas");
  return rows;
}

savina_options parse_options(const strings& words) {
  savina_options chosen;
  for (std::size_t i = 0; i < words.size(); i += 2) {
    const auto value = [&] {
      if (i + 1 == words.size()) throw bad_command_line(words[i] + " needs a value");
      return words[i + 1];
    };
    if (words[i] == "--rounds") chosen.rounds = positive_number(words[i], value());
    else if (words[i] == "--rows") chosen.rows = rows_named(value());
    else if (words[i] == "--against") chosen.against = value();
    else throw bad_command_line("unknown argument '" + words[i] + "'");
  }
  return chosen;
}

std::string output_of(const strings& command) {
  const outcome ran = run(command, timeout);
  if (!ran.failure.empty())
    throw std::runtime_error(command[0] + ": " + ran.failure + "\n" + ran.output);
  return ran.output;
}

/// The path or name of `erl`, or an empty string if there is none.
std::string find_erlang() {
  const fs::path root = SAVINA_BUILD "/conda", prefix = root / "otp", marker = root / "complete";
  if (!fs::exists(marker) && in_path("micromamba")) {
    std::cerr << "installing Erlang/OTP from conda-forge in " << root.string() << "\n";
    fs::remove_all(prefix);
    const outcome ran =
        run({"micromamba", "create", "--yes", "--quiet", "--root-prefix", root, "--prefix", prefix,
             "--override-channels", "--channel", "conda-forge", "erlang"},
            10min);
    if (ran.failure.empty()) fs::create_directory(marker);
    else std::cout << "micromamba could not install Erlang/OTP: " << ran.failure << "\n";
  }
  if (fs::exists(marker)) return prefix / "bin" / "erl";
  return in_path("erl") && in_path("erlc") ? "erl" : "";
}

class driver {
 public:
  explicit driver(savina_options chosen) : options_(std::move(chosen)) {}

  /// Returns the exit status.
  int run_all() {
    if (options_.against.empty()) compare_with_peers();
    else compare_with_commit();
    if (!notes_.empty() || !failures_.empty()) std::cout << "\n";
    for (const std::string& each : notes_) std::cout << each << "\n";
    for (const std::string& each : failures_) std::cout << "FAILED " << each << "\n";
    return failures_.empty() ? 0 : 1;
  }

 private:
  void compare_with_peers() {
    std::cout << output_of({caf_program, "--version"});
    erl_ = find_erlang();
    if (erl_.empty()) {
      std::cout << "Erlang/OTP is skipped: it needs micromamba, or erl and erlc, in PATH\n";
    } else {
      output_of({erl_ + "c", "-o", SAVINA_BUILD, SAVINA_SOURCES "/savina.erl"});
      std::cout << output_of({erl_, "-noshell", "-pa", SAVINA_BUILD, "-run", "savina", "version"});
    }
    for (const savina_row& row : options_.rows) {
      std::cerr << "measuring " << row.name << "\n";
      for (int round = 0; round < options_.rounds; ++round)
        for (const unsigned workers : {1U, 2U}) {
          run_coppice(row, workers, results_.with(workers));
          if (row.has_peers) run_peers(std::string{row.name}, workers);
        }
    }
    results_.print(options_.rows);
  }

  void compare_with_commit() {
    const other_build other{SAVINA_BUILD, options_.against};
    const std::string program = other.build_savina(fs::path{SAVINA_SOURCES}.parent_path());
    const strings known = split(output_of({program, "--list"}), '\n');
    comparisons with_one, with_two;
    for (const savina_row& row : options_.rows) {
      const std::string name{row.name}, label = name + " on " + other.name();
      if (std::find(known.begin(), known.end(), name) == known.end()) {
        notes_.insert(label + ": skipped, because that commit has no owned children");
        continue;
      }
      std::cerr << "measuring " << name << "\n";
      for (int round = 0; round < options_.rounds; ++round)
        for (const unsigned workers : {1U, 2U}) {
          turn t;
          run_coppice(row, workers, t.before);
          const outcome ran = run({program, name, std::to_string(workers)}, timeout);
          if (has_losses(row, ran)) notes_.insert(label + ": lost messages");
          else record(label, ran, ours, t.other);
          run_coppice(row, workers, t.after);
          (workers == 1 ? with_one : with_two).add(t);
        }
    }
    std::vector<comparison> all = with_two.all();
    for (comparison each : with_one.all()) {
      each.name += "_one_worker";
      all.push_back(each);
    }
    print_comparisons(all, other.name());
  }

  static bool has_losses(const savina_row& row, const outcome& ran) {
    return ran.output.starts_with(std::string{row.name} + "_lost ");
  }

  static std::string label_of(const std::string& row, const std::string& program,
                              unsigned workers) {
    return row + " on " + program + (workers == 1 ? " with one worker" : " with two workers");
  }

  void run_coppice(const savina_row& row, unsigned workers, figures& into) {
    const std::string name{row.name}, label = label_of(name, "Coppice", workers);
    const outcome ran = run({coppice_program, name, std::to_string(workers)}, timeout);
    record(label, ran, ours, into);
    if (has_losses(row, ran)) failures_.insert(label + ": lost messages");
  }

  void run_peers(const std::string& row, unsigned workers) {
    const auto run_peer = [&](contender who, const std::string& program, const strings& command) {
      const std::string label = label_of(row, program, workers);
      if (timed_out_.contains(label)) return;
      const outcome ran = run(command, peer_timeout);
      if (!ran.hung) return record(label, ran, who, results_.with(workers));
      timed_out_.insert(label);
      notes_.insert(label + ": " + ran.failure);
    };
    const std::string count = std::to_string(workers);
    const metric so_far = results_.find(row, workers);
    for (const contender who : {caf_stealing, caf_sharing}) {
      const std::string policy = who == caf_stealing ? "stealing" : "sharing";
      const bool is_far_behind = so_far.median(who).value_or(0) > 1.5 * so_far.caf().value_or(0);
      if (!is_far_behind) run_peer(who, "CAF (" + policy + ")", {caf_program, row, count, policy});
    }
    if (erl_.empty()) return;
    run_peer(otp, "OTP",
             {erl_, "-noshell", "+S", count + ":" + count, "+P", "2000000", "-pa", SAVINA_BUILD,
              "-run", "savina", "main", row});
  }

  void record(const std::string& label, const outcome& ran, contender who, figures& into) {
    const std::string problem = ran.failure.empty() ? into.add(who, ran.output) : ran.failure;
    if (!problem.empty()) failures_.insert(label + ": " + problem);
  }

  savina_options options_;
  savina_results results_;
  std::string erl_;
  std::set<std::string> timed_out_, notes_, failures_;
};

}  // namespace

int main(int argc, char** argv) {
  const strings words(argv + 1, argv + argc);
  if (words == strings{"--help"}) {
    std::cout << savina_usage;
    return 0;
  }
  try {
    return driver{parse_options(words)}.run_all();
  } catch (const bad_command_line& e) {
    std::cerr << "error: " << e.what() << "\n" << savina_usage;
    return 2;
  } catch (const std::exception& e) {
    std::cerr << "error: " << e.what() << "\n";
    return 1;
  }
}
