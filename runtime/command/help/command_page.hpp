// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/help/command_description.hpp>

#include <string>
#include <vector>

namespace coppice::command::help {

/// The manual's page docs/commands.md, for the result of `describe_commands`.
std::string command_page(const std::vector<command_description>& commands);

}  // namespace coppice::command::help
