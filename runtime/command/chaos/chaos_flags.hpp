// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace coppice::command::chaos {

/// The command line of `coppice chaos` before validation.
struct flags {
  std::string seed{};
  std::string duration = "1m";
  std::string every = "5s";
  std::string at_once = "1";
  std::vector<std::string> faults{};
  std::vector<std::string> nodes{};
  std::string probe{}, check{};
  std::string gap = "5s";
  std::string recovery = "30s";
  std::string check_timeout = "10m";
  bool plan = false;
};

/// `into` must outlive the parsing.
void declare(CLI::App& command, flags& into);

/// Validates the flags, and prints the plan or executes it. Returns the exit code.
int run(const cluster_config& config, const std::string& config_path, const flags& given,
        const terminal& to);

}  // namespace coppice::command::chaos
