// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// The node's `cluster`, for an actor or a builder that was not given it.
///
///     const bool is_primary = coppice::cluster_of(top).has_role("primary");   // in a builder
///     coppice::cluster_of(*this).follow(self());                              // in an actor

#include <coppice/runtime/cluster/cluster.hpp>
#include <coppice/supervision/children.hpp>

namespace coppice {

/// The cluster of the node that runs this actor or builder, real or simulated. It lives as long as
/// the node. Throws `bad_result` with `invalid` in an actor system without a node, and in an
/// isolated actor.
cluster& cluster_of(const actor_base& self);
cluster& cluster_of(const children& builder);

}  // namespace coppice
