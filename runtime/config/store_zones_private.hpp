// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/config.hpp>

#include <string>

namespace coppice::detail {

/// The warning that one zone has a majority of the members of a store with `replicas`. It ends with
/// a `members` line that spreads them. Empty if no zone has a majority, or if the nodes name fewer
/// than two zones. Pure.
///
/// A member's zone is that of the nodes on its host. It is unknown if they name none, or several.
std::string zone_majority_warning(const cluster_config& config);

}  // namespace coppice::detail
