// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/system.hpp>
#include <coppice/runtime/config/config.hpp>
#include <coppice/runtime/node/host_rules_private.hpp>

#include <functional>
#include <mutex>
#include <string>
#include <vector>

namespace coppice::detail {

/// Looks in the background for groups of this node that no node hosts, and logs each group whose
/// role is not in the cluster file. The shell around `host_rules`. Thread-safe.
class host_audit {
 public:
  /// They are used until the actor system has stopped.
  struct sources {
    coppice::cluster* nodes;
    const cluster_config* config;
    std::function<bool()> is_tree_up;
    std::function<bool()> is_stopping;
    std::function<void(const std::string&)> warn;
  };

  /// Call it at most once.
  void start(coppice::system& home, sources from);
  /// Those of the last check. Does not wait.
  std::vector<missing_host> findings() const;

 private:
  class monitor;

  mutable std::mutex mutex_;
  std::vector<missing_host> findings_;
};

}  // namespace coppice::detail
