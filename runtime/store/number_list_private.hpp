// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <array>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

/// The format of the store's own records (keys `store/...`): decimal numbers, separated by spaces.
namespace coppice::store {

inline std::string format_numbers(std::initializer_list<std::uint64_t> numbers) {
  std::string text;
  for (const std::uint64_t number : numbers) {
    if (!text.empty()) text += ' ';
    text += std::to_string(number);
  }
  return text;
}

/// Missing numbers are 0, and further ones are ignored, so that fields can be appended.
template <std::size_t Count>
std::array<std::uint64_t, Count> parse_numbers(std::string_view text) noexcept {
  std::array<std::uint64_t, Count> numbers{};
  for (std::uint64_t& number : numbers) {
    std::from_chars(text.data(), text.data() + text.size(), number);
    const std::size_t space = text.find(' ');
    if (space == std::string_view::npos) break;
    text.remove_prefix(space + 1);
  }
  return numbers;
}

}  // namespace coppice::store
