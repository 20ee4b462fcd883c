// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/reading_private.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// Turns a `[[node]]` entry with `count` into one entry per node, before its keys are read.
namespace coppice::detail {

inline constexpr std::string_view expected_node_count =
    "{ min = 2, max = 32 } with max from 1 to 256 and min from 0 to max, or one number for both";

/// Nothing if the value is not a valid count.
std::optional<node_count> node_count_in(const item& found);

struct expanded_nodes {
  struct origin {
    std::string range{};
    std::uint32_t index = 0;
  };
  std::vector<item> entries{};
  std::vector<origin> origins{};  ///< for each entry
};
expanded_nodes expand_node_ranges(const std::vector<item>& entries, problems& wrong);

/// The rules that concern ranges as a whole.
void check_node_ranges(reading& of);

}  // namespace coppice::detail
