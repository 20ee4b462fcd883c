// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/config/config.hpp>

#include <set>
#include <string>

namespace coppice::command::load {

/// The hosts that `coppice load` may target, so that a mistyped URL does not flood a third party.
/// Literal loopback addresses and `localhost` are always allowed. Pure: no name is looked up.
class allowed_hosts {
 public:
  /// Allows the hosts in each node's `address`, `listen` and `http`, except wildcard addresses.
  void add_cluster(const cluster_config& config);
  /// Allows a name or an IP address, on any port. Fails if `host` is anything else.
  result<void> add(const std::string& host);

  /// Succeeds if `url` is an http or https URL of an allowed host, whatever number replaces `{n}`.
  /// The URL is parsed by libcurl, which also makes the connection.
  result<void> check(const std::string& url) const;

 private:
  std::set<std::string> hosts_;
};

/// Whether `url` has this name or IP address as its host. All loopback addresses count as one host.
bool has_host(const std::string& url, const std::string& host);

}  // namespace coppice::command::load
