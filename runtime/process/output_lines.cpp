// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/output_lines_private.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/runtime/base/quoting_private.hpp>

#include <algorithm>
#include <span>

namespace coppice::detail {

std::vector<std::string> output_lines::add(std::string_view bytes) {
  if (!awaited_.empty()) {
    if (recent_.append(bytes).find(awaited_) != std::string::npos) awaited_.clear();
    recent_.erase(0, recent_.size() - std::min(recent_.size(), awaited_.size()));
  }
  std::vector<std::string> lines;
  for (const char c : bytes) {
    const bool ends_line = c == '\n' || c == '\r';
    if (!ends_line) line_ += c;
    if (ends_line ? !line_.empty() : line_.size() == max_line_bytes)
      lines.push_back(std::exchange(line_, {}));
  }
  for (const std::string& line : std::span{lines}.last(std::min(lines.size(), lines_kept))) {
    last_.push_back(clipped(line, kept_line_bytes));
    if (last_.size() > lines_kept) last_.pop_front();
  }
  return lines;
}

std::string output_lines::tail() const {
  std::string text;
  for (const std::string& line : last_) text += (text.empty() ? "" : " | ") + line;
  return escaped(text, escape_style::line);
}

}  // namespace coppice::detail
