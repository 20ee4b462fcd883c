// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <functional>

namespace CLI {
class App;
}

namespace coppice::command::load {

/// Adds the subcommand `load` to `parent`. If the command line selects it, parsing sets `action` to
/// the function that validates the flags and runs it. All arguments must outlive that call.
void add_command(CLI::App& parent, const terminal& to, std::function<int()>& action);

}  // namespace coppice::command::load
