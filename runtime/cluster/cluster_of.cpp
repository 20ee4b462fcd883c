// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/cluster_of.hpp>

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/runtime/cluster/local_cluster_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

namespace coppice {

namespace {

cluster& cluster_of_cell(const detail::cell& here) {
  // In virtual time an isolated actor runs in its node's process, but must behave as in its own.
  if (here.type().is_isolated)
    throw bad_result{error{errc::invalid,
                           "cluster_of: an isolated actor runs in another process than its node: "
                           "pass the values and refs that it needs to its constructor",
                           here.path()}};
  const auto& local = detail::context_of(here).cluster;
  if (!local)
    throw bad_result{error{errc::invalid,
                           "cluster_of: this actor system has no node: use coppice::run or "
                           "coppice::node, or testing::simulation in a test",
                           here.path()}};
  return local->get();
}

}  // namespace

cluster& cluster_of(const actor_base& self) { return cluster_of_cell(detail::cell_of::get(self)); }

cluster& cluster_of(const children& builder) {
  return cluster_of_cell(*detail_ref::get(builder.self()));
}

}  // namespace coppice
