// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "rows.hpp"

/// Guards against operations that search all actors, timers or requests. Each row reports the CPU
/// time of its operations beside 1,000 and beside 100,000 others, and the largest ratio of the two.
namespace coppice::bench {

void scale_dynamic();
void scale_named();
void scale_owned();
void scale_keyed();
void scale_roots();
void scale_waits();

inline constexpr row<> scale_rows[] = {
    {"scale_dynamic", scale_dynamic}, {"scale_named", scale_named}, {"scale_owned", scale_owned},
    {"scale_keyed", scale_keyed},     {"scale_roots", scale_roots}, {"scale_waits", scale_waits},
};

}  // namespace coppice::bench
