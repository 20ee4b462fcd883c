// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <string>

namespace coppice::command {

/// `coppice health`: a probe that runs beside the node and, unlike an HTTP probe of Kubernetes, can
/// present a client certificate. Returns 0 if the node is ready or, with `live`, needs no restart.
int probe_health(const cluster_config& config, const std::string& node, bool live,
                 const terminal& to);

}  // namespace coppice::command
