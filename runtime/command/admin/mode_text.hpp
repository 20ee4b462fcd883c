// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/status.hpp>
#include <coppice/runtime/http/api.hpp>

#include <string>
#include <string_view>
#include <vector>

/// How `coppice mode` and `coppice status` show degraded modes. Pure.
namespace coppice::command {

/// The text itself, or quoted and escaped if it has control characters. Paths come from programs
/// and their users, and must not reach a terminal as commands.
std::string printable(std::string_view text);

/// One row for each node and mode, and for each override of a mode that a node does not declare.
/// `only`: a mode's name; empty: all modes.
std::string mode_table(const std::vector<node_row>& rows, const std::string& only = {});

/// For `coppice status`: the modes that are on or overridden, and what is overloaded.
std::vector<std::string> mode_status_lines(const http::mode_report& report);

}  // namespace coppice::command
