// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <mutex>
#include <set>
#include <string>

namespace coppice::detail {

/// The peers that are up or suspect. Thread-safe.
class reachable_nodes {
 public:
  void set(const std::string& peer, bool is_reachable) {
    const std::lock_guard lock{mutex_};
    if (is_reachable) peers_.insert(peer);
    else peers_.erase(peer);
  }
  bool contains(const std::string& peer) const {
    const std::lock_guard lock{mutex_};
    return peers_.contains(peer);
  }
  /// Includes this node.
  std::uint32_t count() const {
    const std::lock_guard lock{mutex_};
    return static_cast<std::uint32_t>(peers_.size() + 1);
  }

 private:
  mutable std::mutex mutex_;
  std::set<std::string> peers_;
};

}  // namespace coppice::detail
