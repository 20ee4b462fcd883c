// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>

namespace coppice::detail {

struct core;

/// An incarnation id: unique to this process, or in a simulation to this run of the node.
std::uint64_t new_incarnation_id(const core& home);

}  // namespace coppice::detail
