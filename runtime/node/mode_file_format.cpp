// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/mode_file_format_private.hpp>

#include <coppice/runtime/base/quoting_private.hpp>

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::string_view mode_file_header = "coppice modes 1";

std::string_view take_mode_file_line(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
  text.remove_prefix(line.size());
  text.remove_prefix(text.starts_with("\r\n") ? 2 : std::min<std::size_t>(text.size(), 1));
  return line;
}

/// Returns an empty word at the end of the line.
std::string_view take_mode_file_word(std::string_view& line) {
  line.remove_prefix(std::min(line.find_first_not_of(" \t"), line.size()));
  const std::string_view word = line.substr(0, line.find_first_of(" \t"));
  line.remove_prefix(word.size());
  return word;
}

/// Empty if the header is valid.
std::string mode_file_header_problem(std::string_view line) {
  std::string_view rest = line;
  if (take_mode_file_word(rest) != "coppice" || take_mode_file_word(rest) != "modes")
    return "it must begin with \"" + std::string{mode_file_header} + "\" in UTF-8, not with " +
           shortened(line);
  const std::string_view version = take_mode_file_word(rest);
  return version == "1" ? "" : "it has format " + shortened(version) + ", and this release reads 1";
}

std::optional<mode_override> parse_override_line(std::string_view line) {
  const std::string_view name = take_mode_file_word(line);
  const std::optional<mode_setting> setting = parse_mode_setting(take_mode_file_word(line));
  const std::string_view digits = take_mode_file_word(line);
  std::uint64_t stamp = 0;
  const char* const end = digits.data() + digits.size();
  if (!is_valid_mode_name(name) || !setting ||
      std::from_chars(digits.data(), end, stamp).ptr != end || stamp == 0 ||
      stamp > mode_overrides::max_stamp)
    return std::nullopt;
  return mode_override{std::string{name}, *setting, stamp};
}

}  // namespace

std::string format_mode_file(const std::vector<mode_override>& overrides) {
  std::string text = std::string{mode_file_header} + '\n';
  for (const mode_override& o : overrides)
    text +=
        o.name + ' ' + std::string{setting_name(o.setting)} + ' ' + std::to_string(o.stamp) + '\n';
  return text;
}

mode_file_contents parse_mode_file(std::string_view text) {
  constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";
  if (text.starts_with(byte_order_mark)) text.remove_prefix(byte_order_mark.size());
  mode_file_contents read;
  bool has_header = false;
  std::size_t invalid_lines = 0;
  for (std::size_t number = 1; !text.empty(); ++number) {
    const std::string_view line = take_mode_file_line(text);
    if (line.find_first_not_of(" \t") == std::string_view::npos) continue;
    if (!std::exchange(has_header, true)) {
      if (const std::string why = mode_file_header_problem(line); !why.empty())
        return {.problem = "the file is ignored: " + why};
    } else if (std::optional<mode_override> entry = parse_override_line(line)) {
      read.overrides.push_back(std::move(*entry));
    } else if (++invalid_lines == 1) {
      read.problem = "line " + std::to_string(number) + " is ignored: " + shortened(line) +
                     " is not NAME on|off|auto STAMP";
    }
  }
  if (!has_header) read.problem = "the file is empty";
  if (invalid_lines > 1)
    read.problem += " (" + std::to_string(invalid_lines) + " lines are ignored in all)";
  return read;
}

}  // namespace coppice::detail
