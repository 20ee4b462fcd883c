// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/dashboard/requests_private.hpp>
#include <coppice/runtime/dashboard/timeline_recorder_private.hpp>
#include <coppice/runtime/dashboard/tree_browser_private.hpp>
#include <coppice/runtime/dashboard/worker_private.hpp>
#include <coppice/runtime/http/api.hpp>
#include <coppice/runtime/trace/node_traces_private.hpp>

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace coppice::dashboard {

/// What the dashboard reads of its node. All of it must outlive the dashboard.
struct node_sources {
  system& home;
  timeline_recorder& timeline;
  const detail::node_traces& traces;
  /// Makes a view for one thread. Its `status` must not take a snapshot of the tree.
  std::function<std::unique_ptr<http::node_view>()> make_view;
  http::api::audit audit;
  /// Null: the tree has not been started.
  std::function<supervised_tree*()> tree;
  std::function<std::vector<std::string>()> durable_groups, queues;
};

/// Executes requests on this node, whether they come from its own pages or from a peer. It checks
/// no permission. Routes that the admin API has too are passed on to it, which audits the actions.
/// Thread-safe.
class responder {
 public:
  explicit responder(node_sources sources);

  /// Does not block.
  void submit(node_request request, const reply_handler& done);
  /// Waits for the running requests, and refuses further ones.
  void stop();

 private:
  struct executor {
    executor(const node_sources& node, worker::job when_idle);
    std::unique_ptr<http::node_view> view;
    http::api api;
    worker thread;
  };

  node_reply execute(executor& on, const route& what, const node_request& request);
  node_reply summary(executor& on) const;
  node_reply trace(const parameters& query) const;
  node_reply children(supervised_tree& tree, const parameters& query);
  node_reply search(supervised_tree& tree, const parameters& query);

  const node_sources node_;
  tree_browser browser_;  ///< used by the lane `tree` only
  std::array<std::unique_ptr<executor>, lanes> executors_;
};

}  // namespace coppice::dashboard
