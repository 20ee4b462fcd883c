// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/node/node.hpp>

namespace coppice {

/// Applies the stop deadline and the sections [actors] and [log] of the cluster file to the options
/// that the program has left at their defaults.
node_options with_file_settings(node_options options);

}  // namespace coppice
