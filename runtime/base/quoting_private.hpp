// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

/// Outside text in error messages.
namespace coppice::detail {

/// As a TOML text in quotes: control characters, quotes and backslashes escaped, so that it stays
/// one line and reaches no terminal as a command.
std::string in_quotes(std::string_view text);
/// The same, cut after so many characters: what comes from outside may be long. A URL is
/// redacted, because it may have been given for the wrong key.
std::string shortened(std::string_view text, std::size_t most = 60);

/// Letters of ASCII; all else stays.
std::string in_small_letters(std::string_view text);

}  // namespace coppice::detail
