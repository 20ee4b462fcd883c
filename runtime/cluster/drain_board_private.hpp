// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>

#include <atomic>
#include <functional>
#include <list>
#include <memory>
#include <mutex>

namespace coppice::detail {

/// Whether a node is drained, who must learn of that, and whether the drain has to wait for
/// anything other than groups. Thread-safe.
class drain_board {
 public:
  /// Ends its effect when it is destroyed, which must happen before the actor system's end.
  using registration = std::shared_ptr<const void>;

  static drain_board& of(core& home);

  bool is_draining() const noexcept { return is_draining_; }
  void set_draining(bool on);
  /// `on_change` is called at once during a drain. It must not call `follow` or end a follower.
  [[nodiscard]] registration follow(std::function<void(bool is_draining)> on_change);
  bool has_followers();

  /// Keeps a drain from completing.
  [[nodiscard]] registration hold() const noexcept { return holds_; }
  bool is_held() const noexcept { return holds_.use_count() > 1; }

 private:
  std::atomic<bool> is_draining_{false};
  const registration holds_ = std::make_shared<int>();
  std::mutex mutex_;
  std::list<std::function<void(bool)>> followers_;
};

}  // namespace coppice::detail
