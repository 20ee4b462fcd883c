// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string_view>

namespace coppice::wire {

/// Whether only a node with the role `admin` may send this event to this path, whatever the
/// `[[allow]]` rules say. The receiver's node enforces that, and the sender's node explains it.
bool needs_admin_role(std::string_view path, std::string_view event) noexcept;

}  // namespace coppice::wire
