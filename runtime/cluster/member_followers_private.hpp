// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/cluster.hpp>

#include <cstddef>
#include <list>
#include <mutex>
#include <vector>

namespace coppice::detail {

/// The actors that `cluster::follow` has subscribed. Thread-safe.
///
/// The class keeps its own copy of the opinions, and sends under one lock. A change that races with
/// `add` is therefore either part of the first events, or is sent after them.
class member_followers {
 public:
  static constexpr std::size_t max_followers = 1'000;
  /// Of one follower. Beyond it, the oldest event becomes a dead letter.
  static constexpr std::size_t max_backlog = 1'000;

  /// `is_retried`: the owner calls `retry` periodically. Otherwise no backlog is kept.
  member_followers(const std::vector<coppice::member>& initial, bool is_retried);

  /// Sends the current opinions, and subscribes the address unless it is subscribed already.
  /// Returns false, and does neither, if that would exceed `max_followers`.
  [[nodiscard]] bool add(const ref<member_changed>& who);
  void publish(const member_changed& change);
  /// Sends what full mailboxes have refused.
  void retry();

 private:
  struct follower {
    cell_ptr address;
    std::list<member_changed> backlog{};
  };

  void remove_ended();
  void flush(follower& to);

  const std::size_t backlog_limit_;
  std::mutex mutex_;
  std::vector<member_changed> current_;  ///< one for each node
  std::vector<follower> followers_;
  bool has_backlog_ = false;
};

}  // namespace coppice::detail
