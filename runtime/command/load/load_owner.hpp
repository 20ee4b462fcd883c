// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/config/config.hpp>

#include <string>
#include <vector>

namespace coppice::command::load {

/// A service's listener does not name its cluster, so this asks the file's nodes on the hosts of
/// `urls` instead. It fails if another cluster answers on a URL's host, and the file's does not.
result<void> check_owner(const cluster_config& config, const std::vector<std::string>& urls);

}  // namespace coppice::command::load
