// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/flag_values.hpp>

#include <charconv>
#include <string_view>
#include <utility>

namespace coppice::command {

namespace {

/// Splits `500ms` into 500 and `ms`. The number is 0 if it is missing or too large.
std::pair<std::uint64_t, std::string_view> split_number(std::string_view text) {
  std::uint64_t number = 0;
  const char* const end = std::from_chars(text.data(), text.data() + text.size(), number).ptr;
  return {number, text.substr(static_cast<std::size_t>(end - text.data()))};
}

}  // namespace

result<std::uint64_t> parse_count(const std::string& flag, const std::string& text,
                                  std::uint64_t maximum) {
  const auto [number, rest] = split_number(text);
  if (rest.empty() && number >= 1 && number <= maximum) return number;
  return error{errc::invalid, flag + ": '" + text + "' is invalid; give a whole number from 1 to " +
                                  std::to_string(maximum)};
}

result<std::chrono::milliseconds> parse_duration(const std::string& flag, const std::string& text) {
  using unit = std::pair<std::string_view, std::uint64_t>;
  constexpr std::uint64_t day_ms = 86'400'000;
  const auto [number, suffix] = split_number(text);
  for (const unit& u : {unit{"ms", 1}, unit{"s", 1'000}, unit{"m", 60'000}, unit{"h", 3'600'000}})
    if (suffix == u.first && number >= 1 && number <= day_ms / u.second)
      return std::chrono::milliseconds{static_cast<std::int64_t>(number * u.second)};
  return error{errc::invalid, flag + ": '" + text +
                                  "' is not a duration from 1ms to 24h; give a whole number and a "
                                  "unit, such as 500ms, 60s, 5m or 1h"};
}

}  // namespace coppice::command
