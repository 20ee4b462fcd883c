// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>

namespace coppice::detail {

struct core;

/// A number of this process, or in a simulation of this node's life, which no other has.
std::uint64_t new_life(const core& home);

}  // namespace coppice::detail
