// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/node/node.hpp>

#include <chrono>

namespace tools {

/// The options of a node whose log a test reads. A busy machine can stall any handler, so this node
/// reports no stalls. A test that needs stall reports or spare workers sets `stall_limit` itself.
inline coppice::node_options node_defaults() {
  coppice::node_options options;
  options.stall_limit = std::chrono::hours{1};
  return options;
}

}  // namespace tools
