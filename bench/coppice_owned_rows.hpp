// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "rows.hpp"

/// The rows for owned children. Their references do the same with dynamic children.
namespace coppice::bench {

void owned_beside_10();
void owned_beside_100k();
void owned_bytes();

inline constexpr row<> owned_rows[] = {
    {"owned_beside_10", owned_beside_10},
    {"owned_beside_100k", owned_beside_100k},
    {"owned_bytes", owned_bytes},
};

}  // namespace coppice::bench
