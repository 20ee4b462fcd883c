// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/catalog/description_private.hpp>

#include <set>
#include <string>
#include <vector>

/// What `coppice restart --check` finds. Pure.
namespace coppice::detail {

struct planned_deployment {
  stored_schemas stored{};
  std::vector<build_description> running{};  ///< of all nodes
  std::vector<build_description> next{};  ///< of the nodes that are to be started
  std::vector<build_description> staying{};  ///< of the others
  bool knows_all_nodes = true;  ///< each is in `next` or in `staying`
  std::set<std::string> on_brokers{};  ///< the ids of queues
};

/// Sentences.
struct deployment_findings {
  std::set<std::string> unreadable{};
  std::set<std::string> unreadable_already{};  ///< for the running nodes too
  std::set<std::string> warnings{};
  std::set<std::string> unserved{};
  std::set<std::string> prevents_rollback{};
  std::set<std::string> cannot_move_back{};  ///< those of them that are in memory
  std::set<std::string> old_versions{};  ///< whether their types can be deleted
  std::set<std::string> unchecked{};
};
deployment_findings check_deployment(planned_deployment plan);

/// What has been stored since `before` that the `previous` build cannot read. Messages of events
/// that it does not know at all are left out, because they wait or become dead letters.
std::set<std::string> newly_unreadable(const stored_schemas& before, const stored_schemas& now,
                                       const build_description& previous);

}  // namespace coppice::detail
