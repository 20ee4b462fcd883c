// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>

namespace coppice::detail {

/// Lets the system's groups of `in_memory` actors encode their states, and use its store if it has
/// one. Call it before the first tree starts.
void serve_in_memory_groups(core& home);

}  // namespace coppice::detail
