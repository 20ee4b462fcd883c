// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <string>
#include <string_view>

namespace coppice::detail {

/// A MessagePack value as human-readable JSON. Binary data is shown in hexadecimal.
std::string as_json(std::string_view value);
/// The same with the names of the enums in `own`, if that can read a value written as `stored`.
std::string as_json(std::string_view value, stored_schema stored, const schema& own);

}  // namespace coppice::detail
