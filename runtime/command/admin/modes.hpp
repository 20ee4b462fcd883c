// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <string>

namespace CLI {
class App;
}

/// `coppice mode`: lists the nodes' degraded modes, and overrides one.
namespace coppice::command {

struct mode_request {
  std::string name{};  ///< empty: all modes
  std::string setting{};  ///< `on`, `off` or `auto`; empty: only list
};

/// Adds the command's arguments to its parser. `into` must outlive the parser.
void add_mode_arguments(CLI::App& command, mode_request& into);

/// Listing returns 0 if all nodes responded. Overriding returns 0 if at least one node has the
/// override, which then reaches the others, and no node knows a later one.
int run_mode_command(const cluster_config& config, const mode_request& request, const terminal& to);

}  // namespace coppice::command
