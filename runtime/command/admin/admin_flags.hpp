// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// Each function adds commands that inspect or change a running cluster to the parser. `--help`
/// lists them in the order of the calls.
namespace coppice::command {

class command_parser;

void add_tail_command(command_parser& parser);
/// `scale` and `health`.
void add_range_commands(command_parser& parser);
/// `groups`, `drain` and `undrain`.
void add_group_commands(command_parser& parser);
void add_mode_command(command_parser& parser);
void add_queue_commands(command_parser& parser);
void add_topic_commands(command_parser& parser);
void add_state_commands(command_parser& parser);
/// `crashes` and `quarantine`.
void add_crash_commands(command_parser& parser);

}  // namespace coppice::command
