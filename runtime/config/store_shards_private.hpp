// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/reading_private.hpp>

namespace coppice::detail {

/// Checks `shards` in [store], and sets `url` to the home's.
void apply_store_shards(reading& of);

}  // namespace coppice::detail
