// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/dashboard/requests_private.hpp>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

/// Merges the nodes' replies into the answers about the whole cluster. Pure. A reply that cannot be
/// read counts as missing.
namespace coppice::dashboard {

/// A node as the cluster file describes it.
struct node_entry {
  std::string name;
  std::string url{};  ///< of its dashboard; empty: it serves no HTTP
  std::string zone{};
  std::vector<std::string> roles{};
};

struct node_result {
  const node_entry* node = nullptr;
  node_reply reply{};
  bool is_late = false;  ///< the node has not answered yet, and this is an earlier reply or a 504
  std::chrono::milliseconds age{0};
  bool is_absent = false;  ///< see `member::absent`
};

struct viewer {
  std::string cluster;
  std::string node;  ///< the serving one
  bool node_is_admin = false;
  bool may_post = false;
};

std::string cluster_json(const viewer& from, const std::vector<node_result>& summaries);
std::string merged_timeline_json(const std::vector<node_result>& timelines);
std::string slowest_traces_json(const std::vector<node_result>& slowest);
/// Empty: no node has a span of it.
std::optional<std::string> merged_trace_json(const std::string& id,
                                             const std::vector<node_result>& spans);
/// The refusal of an action on `target` by a node without the role `admin`.
std::string not_admin_json(const std::string& serving, const node_entry& target);

}  // namespace coppice::dashboard
