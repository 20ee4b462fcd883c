// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/help/command_description.hpp>

#include <string>
#include <vector>

namespace coppice::command::help {

/// The roff source of coppice(1), for the result of `describe_commands`. It has no date, so that
/// builds are reproducible.
std::string man_page(const std::vector<command_description>& commands, const std::string& version);

}  // namespace coppice::command::help
