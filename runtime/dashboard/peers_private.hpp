// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/dashboard/requests_private.hpp>

#include <memory>
#include <string>
#include <string_view>

namespace coppice {
class cluster_shell;
}

namespace coppice::dashboard {

class responder;
class timeline_recorder;

/// Any peer may send it.
struct peer_summary {
  static constexpr std::string_view name = "coppice.dashboard.summary";
  static constexpr auto priority = detail::never_shed;
  using reply = node_reply;
};
/// Its replies show keys and causes, so `[[allow]]` rules restrict it. The receiver refuses a
/// request that `needs_admin`.
struct peer_read {
  static constexpr std::string_view name = "coppice.dashboard.read";
  node_request request;
  static constexpr auto priority = detail::never_shed;
  using reply = node_reply;
};
/// The receiving node's `permissions` admit it only from a peer with the role `admin`.
struct peer_admin {
  static constexpr std::string_view name = "coppice.dashboard.admin";
  node_request request;
  static constexpr auto priority = detail::never_shed;
  using reply = node_reply;
};

/// Exchanges requests with the other nodes through the actor `/coppice.dashboard`, which also
/// records the changes of their status. It has no timer, and sends nothing unless it is called.
/// Thread-safe; no function blocks.
class peers {
 public:
  /// The arguments must outlive it. A cluster of one node gets no actor.
  peers(cluster_shell& cluster, responder& here, timeline_recorder& timeline);
  ~peers();
  peers(const peers&) = delete;
  peers& operator=(const peers&) = delete;

  /// A failure becomes a reply: 403 denied, 504 a timeout, or else 502.
  void submit(const std::string& node, node_request request, reply_handler done) const;

 private:
  class messenger;
  struct shared_state;
  struct outgoing;
  std::shared_ptr<shared_state> state_;
  detail::cell_ptr messenger_;
};

}  // namespace coppice::dashboard
