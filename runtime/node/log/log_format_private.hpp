// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/log.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include <spdlog/formatter.h>

namespace coppice::detail {

/// The maximum length of a record's text. A longer text loses its middle, because it begins with
/// what happened and ends with the root cause. With its prefix, a record fits in one atomic pipe
/// write (4 KiB), so records of several processes do not interleave.
inline constexpr std::size_t longest_log_text = 3'000;

/// Formats one line per record: `TIME LEVEL node=NAME TEXT`, or a JSON object with these fields.
/// The output is always valid UTF-8; control characters are escaped as in JSON.
///
/// An actor's record is marked by a function name in its source location, and is already bounded in
/// length. That name holds the output of `fields_as_json`, or is empty, and is written after TEXT.
/// Without `has_prefix`, a line that is not JSON consists of TEXT alone.
std::unique_ptr<spdlog::formatter> make_log_formatter(bool json, bool has_prefix = true);

/// The JSON members of an actor's record other than its text. User fields are nested in their own
/// object, so their names cannot collide with built-in ones.
std::string fields_as_json(const log_record& r, const written_record& as, std::uint64_t left_out);

}  // namespace coppice::detail
