// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>
#include <string_view>

namespace coppice::detail {

/// A MessagePack value as human-readable JSON. Binary data is shown in hexadecimal.
std::string as_json(std::string_view value);

}  // namespace coppice::detail
