// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/dashboard/cluster_json_private.hpp>
#include <coppice/runtime/dashboard/peers_private.hpp>
#include <coppice/runtime/dashboard/responder_private.hpp>

#include <memory>
#include <span>
#include <string>
#include <vector>

namespace coppice::dashboard {

/// Sends requests to this node or to its peers, and waits for the replies. The waits are short,
/// because the admin API and `/metrics` share the calling thread. For one thread at a time.
class dispatcher {
 public:
  dispatcher(cluster_shell& cluster, const node_sources& sources);

  /// Reads from these nodes side by side, or from the cache. The results point into `from`.
  std::vector<node_result> read(std::span<const node_entry> from, const node_request& request);
  /// Bypasses the cache, and clears it.
  node_reply act(const node_entry& on, node_request request);
  /// Waits for the requests that this node is executing, and refuses further ones. Any thread.
  void stop() { here_.stop(); }

 private:
  struct shared_state;

  void submit(const std::string& node, node_request request, reply_handler done);

  cluster_shell& cluster_;
  responder here_;
  peers peers_;
  std::shared_ptr<shared_state> state_;  ///< shared with replies that come late
};

}  // namespace coppice::dashboard
