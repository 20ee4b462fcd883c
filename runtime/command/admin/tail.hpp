// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <string>

/// `coppice tail`: prints the turns of one actor as they end.
namespace coppice::command {

struct tail_request {
  std::string what{};  ///< `alpha:/shop/stock`, or `/shop/stock` if only one node has that path
  bool json = false;
};

/// Runs until the actor has ended for good, and then returns 0. Fails if its node is lost.
int tail_actor(const cluster_config& config, const tail_request& request, const terminal& to);

}  // namespace coppice::command
