// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <string>

/// `coppice state`: reads and changes what durable actors have committed, through any node that has
/// the group. Keys are in the form of `http::key_to_text`.
namespace coppice::command {

int list_state(const cluster_config& config, const std::string& group, const std::string& prefix,
               const terminal& to);
int get_state(const cluster_config& config, const std::string& group, const std::string& key,
              const terminal& to);
/// `group` may also be a queue or a topic, of which it only updates the catalog's entries.
int migrate_state(const cluster_config& config, const std::string& group, bool is_broker_drained,
                  const terminal& to);
/// `index` is `<group>/<id>`. Does not wait for the fill.
int reindex_state(const cluster_config& config, const std::string& index, const terminal& to);
int erase_state(const cluster_config& config, const std::string& group, const std::string& key,
                bool is_confirmed, const terminal& to);

}  // namespace coppice::command
