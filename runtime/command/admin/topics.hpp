// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

/// `coppice topic`: shows topics and their subscriptions, and removes a subscription.
namespace coppice::command {

/// The responses of all nodes to /api/topics, merged. Nodes may run different programs. Pure.
class topic_listing {
 public:
  /// Fails if the response is malformed.
  result<void> add(const std::string& node, std::string_view json);
  /// The node may be running, but it has not said what it declares.
  void add_failure(const std::string& node, const std::string& why);

  bool has_answer() const noexcept { return !answered_.empty(); }
  /// One line for each node that has not answered.
  std::string failures() const;
  std::string table() const;
  std::string as_json() const;
  /// The error says why the subscription must not be removed, and what to do.
  result<void> check_removal(const std::string& topic, const std::string& subscription) const;

 private:
  struct row {
    std::set<std::string> declared_by{};
    bool served = false, removing = false, more = false;
    std::uint64_t waiting = 0;
  };

  std::map<std::string, std::map<std::string, row>> topics_;
  std::set<std::string> answered_, running_;
  std::map<std::string, std::string> failures_;  ///< by node
};

int show_topics(const cluster_config& config, bool json, const terminal& to);

struct unsubscribe_request {
  std::string topic, subscription;
  bool yes = false;
};
int unsubscribe(const cluster_config& config, const unsubscribe_request& request,
                const terminal& to);

}  // namespace coppice::command
