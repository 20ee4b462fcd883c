// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/servers_private.hpp>
#include <coppice/runtime/store/usage_private.hpp>

#include <set>
#include <span>
#include <string>

/// Asks the servers who uses a store. Unlike the addresses in a cluster file, they also know the
/// nodes that were started with another file.
namespace coppice::command {

/// Asks all URLs at once, with the other settings of `common`, and puts its URL before each
/// finding. Takes seconds, and changes nothing. Skips the servers whose engine cannot tell.
result<store::usage> ask_servers_for_users(const store::server_options& common,
                                           std::span<const std::string> urls);

/// The first findings, each on a new, indented line.
std::string list_findings(const std::set<std::string>& findings);

/// Fails with `running` if a node uses the store or one of its shards, or may do so. With
/// `is_confirmed`, the latter is only passed to `target.warn`.
result<void> require_unused_store(const store::server_options& target, bool is_confirmed);

}  // namespace coppice::command
