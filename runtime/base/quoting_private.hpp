// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

/// Untrusted text in error messages and logs.
namespace coppice::detail {

/// `toml` and `json` are for the inside of a string, and also escape quotes and backslashes.
/// `terminal` keeps newlines and tabs.
enum class escape_style : std::uint8_t { line, json, toml, terminal };

/// Escapes control characters, so that the text stays on one line and cannot control a terminal.
/// Does not repair invalid UTF-8.
std::string escaped(std::string_view text, escape_style style);
/// As a TOML string, in quotes.
std::string in_quotes(std::string_view text);
/// The same, cut after so many characters: what comes from outside may be long. A URL is
/// redacted, because it may have been given for the wrong key.
std::string shortened(std::string_view text, std::size_t most = 60);

/// Letters of ASCII; all else stays.
constexpr char small_letter(char c) noexcept {
  return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}
std::string in_small_letters(std::string_view text);

}  // namespace coppice::detail
