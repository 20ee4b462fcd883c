// SPDX-License-Identifier: BSD-3-Clause
#pragma once

namespace coppice::command {

class command_parser;

void add_restart_command(command_parser& parser);

}  // namespace coppice::command
