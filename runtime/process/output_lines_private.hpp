// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Splits one output stream of a process into lines of a bounded length. Pure.
class output_lines {
 public:
  static constexpr std::size_t max_line_bytes = 2'000, lines_kept = 4, kept_line_bytes = 240;

  explicit output_lines(std::string awaited) : awaited_(std::move(awaited)) {}

  /// Returns the lines that are now complete, except empty ones.
  std::vector<std::string> add(std::string_view bytes);
  /// Whether the awaited text has appeared, also in an unfinished line.
  bool has_awaited() const noexcept { return awaited_.empty(); }
  /// The last lines, as one.
  std::string tail() const;

 private:
  std::string awaited_;
  std::string recent_;  ///< the bytes in which `awaited_` may have begun
  std::string line_;
  std::deque<std::string> last_;
};

}  // namespace coppice::detail
