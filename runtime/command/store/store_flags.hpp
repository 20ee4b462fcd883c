// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <functional>
#include <string>

namespace CLI {
class App;
}

namespace coppice::command {

/// Adds `coppice store` and its subcommands to the parser, which sets `chosen` to the one to run.
/// `default_file` is the cluster file without --config. `to` and `chosen` must outlive the parser.
void add_store_commands(CLI::App& parser, const std::string& default_file, const terminal& to,
                        std::function<int()>& chosen);

}  // namespace coppice::command
