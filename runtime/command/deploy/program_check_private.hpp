// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/steer.hpp>

#include <string>

namespace coppice::command {

/// `coppice restart --check --program`: checks a build that another tool is going to deploy. The
/// cluster need not be healthy, because that build may be its repair. Returns the exit code.
int check_program(const cluster_config& config, const std::string& config_path,
                  const restart_request& request, const terminal& to);

}  // namespace coppice::command
