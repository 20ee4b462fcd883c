// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/key_text_private.hpp>

#include <coppice/actors/detail/hex_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <charconv>
#include <optional>

namespace coppice::http {

namespace {

std::optional<char> leading_escape(std::string_view text) {
  if (text.size() < 4 || !text.starts_with("\\x")) return std::nullopt;
  unsigned char byte = 0;
  const char* const end = text.data() + 4;
  if (std::from_chars(text.data() + 2, end, byte, 16).ptr != end) return std::nullopt;
  return static_cast<char>(byte);
}

/// The length of the first character; 0 if it has to be escaped.
std::size_t printable_length(std::string_view text) {
  const auto first = static_cast<unsigned char>(text.front());
  if (first < 0x20 || first == 0x7f || leading_escape(text)) return 0;
  if (first < 0x80) return 1;
  const std::string_view character = text.substr(0, first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4);
  return is_utf8(character) && character >= "\xc2\xa0" ? character.size() : 0;
}

}  // namespace

std::string key_to_text(std::string_view key) {
  std::string text;
  while (!key.empty()) {
    const std::size_t length = printable_length(key);
    const auto byte = static_cast<unsigned char>(key.front());
    if (length > 0) text += key.substr(0, length);
    else detail::append_hex(text += "\\x", byte, 2);
    key.remove_prefix(length > 0 ? length : 1);
  }
  return text;
}

std::string key_from_text(std::string_view text) {
  std::string key;
  while (!text.empty()) {
    const auto byte = leading_escape(text);
    key += byte.value_or(text.front());
    text.remove_prefix(byte ? 4 : 1);
  }
  return key;
}

}  // namespace coppice::http
