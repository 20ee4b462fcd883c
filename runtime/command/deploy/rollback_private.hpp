// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/deploy/build_check_private.hpp>

#include <string>
#include <vector>

namespace coppice::command {

/// Has `coppice up` return the `restarted` nodes to their previous builds, the last one first, and
/// prints the outcome. `before`: all nodes before the restart. False: not all have returned.
bool roll_back(up_client& up, const build_check& check, const std::vector<node_row>& before,
               const std::vector<std::string>& restarted, const terminal& to);

}  // namespace coppice::command
