// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdio>
#include <fstream>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "folders.hpp"

/// golden/messages.txt: what nodes of the first release send each other, in hexadecimal digits. A
/// line is `what name bytes`; one that begins with `-` opens a section.
namespace golden {

using lines = std::vector<std::string>;

inline std::string hex(std::span<const std::byte> all) {
  std::string text;
  for (const std::byte b : all) {
    char two[3];
    std::snprintf(two, sizeof two, "%02x", static_cast<unsigned>(b));
    text += two;
  }
  return text;
}

inline std::vector<std::byte> bytes(std::string_view digits) {
  std::vector<std::byte> all;
  for (std::size_t i = 0; i + 1 < digits.size(); i += 2)
    all.push_back(
        static_cast<std::byte>(std::stoul(std::string{digits.substr(i, 2)}, nullptr, 16)));
  return all;
}

/// The line of a message without its sentences: texts with a blank are for people, and may be put
/// in other words.
inline std::string without_sentences(const std::string& line) {
  const std::size_t at = line.rfind(' ') + 1;
  const auto all = bytes(std::string_view{line}.substr(at));
  std::string rest = line.substr(0, at);
  for (std::size_t i = 0; i < all.size();) {
    const auto first = std::to_integer<unsigned>(all[i]);
    std::size_t head = 1, text = 0;
    if (first >= 0xa0 && first <= 0xbf) text = first - 0xa0;
    if (first >= 0xcc && first <= 0xcf) head += std::size_t{1} << (first - 0xcc);
    if (first == 0xd9 && i + 1 < all.size()) head = 2, text = std::to_integer<unsigned>(all[i + 1]);
    const auto value = std::span{all}.subspan(i, std::min(head + text, all.size() - i));
    const bool sentence =
        text > 0 && std::find(value.begin(), value.end(), std::byte{' '}) != value.end();
    rest += sentence ? "\"...\"" : hex(value);
    i += value.size();
  }
  return rest;
}
inline lines without_sentences(lines all) {
  for (std::string& line : all)
    if (!line.starts_with('-')) line = without_sentences(line);
  return all;
}

/// The lines of a part of the file: from the section that begins so to the next of another part.
/// Sections of one part begin with the same word.
inline lines part(std::string_view word) {
  std::ifstream file{source_path("tests/wire/golden/messages.txt")};
  lines found;
  bool inside = false;
  for (std::string line; std::getline(file, line);) {
    if (line.empty() || line.starts_with('#')) continue;
    if (line.starts_with('-')) inside = line.substr(2).starts_with(word);
    if (inside) found.push_back(line);
  }
  return found;
}

inline std::string text(const lines& all) {
  std::string together;
  for (const std::string& line : all) together += line + '\n';
  return together;
}

/// Kept beside the build, from where lines that have been added on purpose can be taken.
inline void keep(std::string_view word, const lines& all) {
  std::ofstream file{build_path("messages_" + std::string{word} + ".txt")};
  for (const std::string& line : all) file << line << '\n';
}

}  // namespace golden
