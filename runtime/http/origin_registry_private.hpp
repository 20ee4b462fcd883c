// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/origin_policy_private.hpp>

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace coppice::detail {

class cell;

/// The origin policies of a node's routers, by path. A listener needs them for the requests that
/// it refuses without asking a router. Thread-safe.
class origin_registry {
 public:
  static origin_registry& of(const cell& here);

  /// The router holds `policy` while it runs. The entry remains afterwards, so that pages can read
  /// the listener's errors while the router restarts.
  void publish(const std::string& router, const std::shared_ptr<const http::origin_policy>& policy);

  struct match {
    http::origin_policy policy{};
    /// The handler is a router, or a group of routers. Any other actor may pass requests on to any
    /// router, so `policy` is then that of all routers.
    bool is_router = false;
  };
  match find(const std::string& handler) const;

 private:
  /// With this many entries, those of stopped routers are removed.
  static constexpr std::size_t prune_at = 256;
  struct entry {
    http::origin_policy policy;
    std::weak_ptr<const void> running;
  };

  mutable std::mutex mutex_;
  std::map<std::string, entry> routers_;
};

}  // namespace coppice::detail
