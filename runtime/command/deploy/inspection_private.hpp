// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/catalog/description_private.hpp>
#include <coppice/runtime/command/up_client.hpp>
#include <coppice/runtime/config/settings_private.hpp>

#include <iosfwd>
#include <string>
#include <vector>

/// Asks programs, nodes and the store which types they have. Changes nothing.
namespace coppice::command {

/// Runs the node's program as far as its builders. `not_found`: it cannot describe itself, or does
/// not exist. `denied`: it speaks another protocol. `invalid`: it refuses its `[app]` settings.
/// Adds what it says of them to `settings`.
result<detail::build_description> describe_program(const up_context& context,
                                                   const node_config& node,
                                                   detail::settings_report& settings);

result<detail::catalog_report> catalog_of(const cluster_config& config, const node_config& node,
                                          bool with_store);

/// Reads a snapshot of the whole store, which is in `file` unless it is on servers. Prints that it
/// does so and `why`, and then its progress.
result<detail::stored_schemas> scan_store(const cluster_config& config, const std::string& file,
                                          const std::string& why, std::ostream& progress);

bool any_answers(const std::vector<node_row>& rows);

struct scan_options {
  std::ostream* progress;  ///< not null
  bool is_forced = false;  ///< the catalog is not consulted
};

/// From a node that knows the catalog to be complete, or else from a snapshot of the store. If both
/// fail, it returns what is known, with a `failure`.
detail::catalog_report read_stored_schemas(const cluster_config& config, const up_client& up,
                                           const std::vector<node_row>& rows,
                                           const scan_options& scans);

}  // namespace coppice::command
