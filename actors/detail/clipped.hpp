// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace coppice::detail {

/// Omits the middle of a text longer than `most` bytes, at character boundaries if it is UTF-8. The
/// ends are kept because an error begins with what happened and ends with the root cause.
std::string clipped(std::string_view text, std::size_t most);

}  // namespace coppice::detail
