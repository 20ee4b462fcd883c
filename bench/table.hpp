// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "options.hpp"

#include <algorithm>
#include <cstdio>
#include <iomanip>
#include <iostream>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

/// Numbers and tables for people.
namespace coppice::bench {

/// Three digits, thousands and millions by a letter.
inline std::string readable(std::optional<double> value) {
  if (!value) return "-";
  double shown = *value;
  const char* suffix = "";
  if (shown >= 1e6) {
    shown /= 1e6;
    suffix = " M";
  } else if (shown >= 1e4) {
    shown /= 1e3;
    suffix = " k";
  }
  std::ostringstream text;
  int decimals = shown >= 100 || shown == 0 ? 0 : shown >= 10 ? 1 : 2;
  text << std::fixed << std::setprecision(decimals) << shown << suffix;
  return text.str();
}

/// Prints a rate beside that of a bare client loop, and marks a ratio below `target`.
inline void print_beside_bare(const char* row, double ours, double bare, double target) {
  std::printf("%-14s %8.0f/s ours %8.0f/s bare  ratio %.2f  target %.2f%s\n", row, ours, bare,
              ours / bare, target, ours / bare < target ? "  BELOW TARGET" : "");
}

/// The first column is to the left, numbers are to the right, the last is a remark.
inline void print_table(const std::vector<strings>& lines) {
  std::vector<std::size_t> widths;
  for (const auto& line : lines)
    for (std::size_t i = 0; i < line.size(); ++i) {
      widths.resize(std::max(widths.size(), line.size()));
      widths[i] = std::max(widths[i], line[i].size());
    }
  for (const auto& line : lines) {
    std::ostringstream text;
    for (std::size_t i = 0; i < line.size(); ++i) {
      bool left = i == 0 || i + 1 == line.size();
      text << (i == 0 ? "" : "  ") << (left ? std::left : std::right)
           << std::setw(static_cast<int>(widths[i])) << line[i];
    }
    auto shown = text.str();
    shown.erase(shown.find_last_not_of(' ') + 1);
    std::cout << shown << "\n";
  }
}

}  // namespace coppice::bench
