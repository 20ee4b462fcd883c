// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <string>

/// `coppice crashes` and `coppice quarantine`. Each asks all nodes, and returns the exit code.
namespace coppice::command {

int show_crashes(const cluster_config& config, bool as_json, const terminal& to);
int show_quarantine(const cluster_config& config, bool as_json, const terminal& to);
/// Needs either `report` or `all`.
int release_quarantine(const cluster_config& config, const std::string& report, bool all,
                       const terminal& to);

}  // namespace coppice::command
