// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// The text of a key with several fields, as `key()`, indexes and `coppice state` give it.
///
///     static constexpr auto key = std::tuple{&telemetry::tenant, &telemetry::id};   // "acme:17"

#include <string>
#include <string_view>
#include <vector>

namespace coppice {

/// The text of the key with these fields, such as `acme:17`. Integers are given in decimal.
std::string join_key(const std::vector<std::string>& fields);
/// The fields in a key's text. Use it only for a key with two or more fields.
std::vector<std::string> split_key(std::string_view key);

}  // namespace coppice
