// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>
#include <coppice/runtime/command/up.hpp>

#include <iostream>
#include <optional>
#include <string>

/// The store process, which serves a store file to the nodes of one machine.
namespace coppice::command {

/// Serves the nodes until SIGTERM or SIGINT. `listening`: an inherited socket; negative: none.
int serve_store(const std::string& file, int listening, const terminal& to);

/// The process that `up` starts when the first node connects. Empty if the cluster needs none or
/// already has one. Creates the store's directory, and reports a failure to `err`.
std::optional<up_process> store_process(const cluster_config& config,
                                        const std::string& config_path,
                                        std::ostream& err = std::cerr);

}  // namespace coppice::command
