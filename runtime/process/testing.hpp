// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/ref.hpp>

#include <cstdint>

namespace coppice::testing {

/// Crashes a replica of an isolated group, counted from 1, or an external program. It works in real
/// and in virtual time, from any thread. False: that process is not running on the ref's node.
bool crash_process(const ref<>& owner, std::uint32_t replica = 1);

}  // namespace coppice::testing
