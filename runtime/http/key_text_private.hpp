// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>
#include <string_view>

/// Converts keys, which are arbitrary bytes, to and from text for JSON and terminals.
namespace coppice::http {

/// Writes `\xHH` for control characters, for bytes that are not UTF-8, and for a backslash that
/// would otherwise read as such an escape.
std::string key_to_text(std::string_view key);
std::string key_from_text(std::string_view text);
/// The text form of a key on a command line, which may hold raw bytes as well as escapes.
inline std::string key_argument(std::string_view given) {
  return key_to_text(key_from_text(given));
}

}  // namespace coppice::http
