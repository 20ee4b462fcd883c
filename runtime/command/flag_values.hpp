// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <chrono>
#include <cstdint>
#include <string>

/// Parses the values of command-line flags. The errors name the flag.
namespace coppice::command {

/// From 1 to `maximum`.
result<std::uint64_t> parse_count(const std::string& flag, const std::string& text,
                                  std::uint64_t maximum);
/// `500ms`, `60s`, `5m` or `1h`, up to a day.
result<std::chrono::milliseconds> parse_duration(const std::string& flag, const std::string& text);

}  // namespace coppice::command
