// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <string>

/// `coppice state`: reads what durable actors have committed, through any node that has the group.
/// Keys are in the form of `http::key_to_text`.
namespace coppice::command {

int list_state(const cluster_config& config, const std::string& group, const std::string& prefix,
               const terminal& to);
int get_state(const cluster_config& config, const std::string& group, const std::string& key,
              const terminal& to);

}  // namespace coppice::command
