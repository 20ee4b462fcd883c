// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/dashboard/dispatcher_private.hpp>
#include <coppice/runtime/http/http.hpp>

#include <string>
#include <vector>

/// The dashboard's back end; see docs/internals/dashboard.md.
namespace coppice::dashboard {

struct service_options {
  std::vector<node_entry> nodes;  ///< all of the cluster
};

/// Serves the page and the routes below `/api/dashboard/`, and answers the peers' dashboards. A
/// node without HTTP has one too.
class service {
 public:
  /// Before the cluster starts, so that peers get an answer from the beginning.
  service(cluster_shell& cluster, const node_sources& sources, service_options options);

  static bool serves(const http::request& asked);
  /// Whether the answer needs no wait, and may be given by any thread at any time.
  static bool at_once(const http::request& asked);
  /// Except for `at_once` and requests that are not authorised, for one thread at a time.
  http::response operator()(const http::request& asked);
  /// Before the cluster stops, so that a peer that has restarted this node still gets its reply.
  void stop() { nodes_.stop(); }

 private:
  node_reply about_cluster(const std::string& what, const http::request& asked);
  http::response about_node(const std::string& place, const http::request& asked);
  node_reply act(const node_entry& target, const http::request& asked, node_request action);
  /// Null: there is none.
  const node_entry* find_node(const std::string& name) const;
  node_reply no_such_node(const std::string& name) const;

  const service_options options_;
  const std::string cluster_, node_;
  const bool is_admin_;
  const http::api::audit audit_;
  dispatcher nodes_;
};

}  // namespace coppice::dashboard
