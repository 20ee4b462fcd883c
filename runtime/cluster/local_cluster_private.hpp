// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/cluster.hpp>

namespace coppice::detail {

/// Leads from an actor system to its node's cluster. The node stops the system before it destroys
/// the cluster.
class local_cluster {
 public:
  explicit local_cluster(cluster& of) noexcept : cluster_(of) {}
  cluster& get() const noexcept { return cluster_; }

 private:
  cluster& cluster_;
};

}  // namespace coppice::detail
