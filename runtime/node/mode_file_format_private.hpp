// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/mode_overrides_private.hpp>

#include <string>
#include <string_view>
#include <vector>

/// The file in which a node keeps its mode overrides. The first line has the format's version, and
/// each further line a mode's name, setting and stamp:
///
///     coppice modes 1
///     basic on 1798237221000000
///
/// Later releases may append words to a line. Pure.
namespace coppice::detail {

std::string format_mode_file(const std::vector<mode_override>& overrides);

struct mode_file_contents {
  std::vector<mode_override> overrides{};  ///< from the valid lines
  std::string problem{};  ///< what was ignored, and why; empty: nothing
};

/// Accepts the line endings, spacing and byte order mark that an editor may leave.
mode_file_contents parse_mode_file(std::string_view text);

}  // namespace coppice::detail
