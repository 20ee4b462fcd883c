// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/deploy/rolling.hpp>

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <vector>

/// Decides which steps take a running cluster to what its file describes now. Pure.
///
/// A node reads the member list once, and refuses peers that are not in it. So removed nodes are
/// stopped first, while all peers can still take over their work, and added nodes are started last,
/// when all peers accept them. The running nodes stay fully connected throughout.
namespace coppice::command {

/// The settings of a running node that limit which files its peers can use.
struct running_settings {
  std::string cluster{};
  std::size_t nodes = 0;
  std::string address{};  ///< its own; empty if unknown
  std::optional<bool> insecure{};  ///< `tls.insecure`, if known
};

running_settings settings_of(const cluster_config& config);

/// The nodes of the file as they are now, in the file's order.
struct cluster_survey {
  std::vector<node_row> rows{};
  std::vector<running_settings> settings{};  ///< for each row; meaningless if it has no answer
  std::set<std::string> kept{};  ///< nodes that the local `up` keeps running, removed ones too
  std::set<std::string> unstarted{};  ///< nodes that the local `up` has yet to start
};

/// Fails if a node with `file` must not run beside, or in place of, one with these settings.
result<void> check_compatible(const running_settings& running, const cluster_config& file);

/// Fails if the file dropped a peer or a node's role, moved several peers, or changed the store or
/// a command line. Only an operator's command may apply such a change, not a restart after a crash.
result<void> check_unattended(const cluster_config& previous, const cluster_config& file);

/// `names`: empty for the whole cluster. The error says what to do instead.
result<std::vector<rolling_task>> plan_restart(const cluster_config& file,
                                               const cluster_survey& survey,
                                               const std::vector<std::string>& names,
                                               bool accept_outage);

/// Lines that say which of these nodes `plan_restart` skips, and why.
std::string skipped_nodes_text(const cluster_survey& survey, const std::vector<std::string>& names);

/// Fails if this node could not join all running nodes.
result<void> check_can_join(const cluster_config& file, const cluster_survey& survey,
                            const std::string& name);

}  // namespace coppice::command
