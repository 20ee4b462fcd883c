// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/reading_private.hpp>

#include <string_view>

namespace coppice::detail {

/// Checks `replicas` in [store] with the keys that belong to it, and fills in the keys that it
/// implies. `folder`: that of the cluster file.
void apply_store_replicas(reading& of, std::string_view folder);

}  // namespace coppice::detail
