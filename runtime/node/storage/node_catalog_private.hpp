// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/node/node.hpp>

#include <atomic>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

namespace coppice::detail {

/// Compares a node's build with the stored data, holds the node back if it cannot read that, and
/// fills the catalog in the background. Thread-safe.
class node_catalog {
 public:
  explicit node_catalog(coppice::node::implementation& of) noexcept : of_(of) {}

  /// Does nothing after the first call.
  void start();
  /// Empty unless the node has peers, and is held back or has no verdict yet.
  std::string why_not_ready() const;
  bool is_held_back() const noexcept { return is_held_back_; }
  /// Calls `then` once, on any thread, as soon as `why_not_ready` is empty.
  void when_ready(std::function<void()> then);
  /// Sentences about the stored data that this build cannot read.
  std::vector<std::string> unreadable() const;
  /// Whether all schemas in the store are registered.
  bool is_complete() const noexcept { return is_complete_; }
  /// Lets the node become ready although it cannot read everything.
  void accept_unreadable() noexcept { is_accepted_ = true; }
  /// An operator has changed records.
  void compare_again() noexcept { is_outdated_ = true; }

 private:
  class monitor;
  void set_verdict(std::string why_not);

  coppice::node::implementation& of_;
  std::once_flag started_;
  std::atomic<bool> is_complete_{false}, is_accepted_{false}, is_outdated_{true};
  std::atomic<bool> is_held_back_{false};
  mutable std::mutex mutex_;  ///< protects the following members
  std::string why_not_ready_;
  std::function<void()> when_ready_;
  std::vector<std::string> unreadable_;
};

}  // namespace coppice::detail
