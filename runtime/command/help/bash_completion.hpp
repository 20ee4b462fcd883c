// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/help/command_description.hpp>

#include <string>
#include <vector>

namespace coppice::command::help {

/// A bash script that completes commands, flags, choices and file names, for the result of
/// `describe_commands`. It runs no program and does not need the package bash-completion.
std::string bash_completion(const std::vector<command_description>& commands);

}  // namespace coppice::command::help
