// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <string>
#include <vector>

/// `coppice state`: reads and changes what durable actors have committed, through any node that has
/// the group. Keys are in the form of `http::key_to_text`.
namespace coppice::command {

struct key_search {
  std::string prefix{};
  std::vector<std::string> equal{};  ///< the values of an index's leading fields
};
int list_state(const cluster_config& config, const std::string& group, const key_search& search,
               const terminal& to);
/// For a group, also prints the key's reminders and messages. `as_json`: all in one object.
int get_state(const cluster_config& config, const std::string& group, const std::string& key,
              bool as_json, const terminal& to);
/// `group` may also be a queue or a topic, of which it only updates the catalog's entries.
int migrate_state(const cluster_config& config, const std::string& group, bool is_broker_drained,
                  const terminal& to);
/// `index` is `<group>/<id>`. Does not wait for the fill.
int reindex_state(const cluster_config& config, const std::string& index, const terminal& to);
int erase_state(const cluster_config& config, const std::string& group, const std::string& key,
                bool is_confirmed, const terminal& to);

}  // namespace coppice::command
