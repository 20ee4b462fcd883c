// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

/// The row for a pool that grows with its load.
namespace coppice::bench {

void pool_growth(std::chrono::seconds);

}  // namespace coppice::bench
