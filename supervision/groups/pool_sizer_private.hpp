// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace coppice::detail {

/// Decides how many replicas a pool needs. Pure.
///
/// The pool grows by half whenever requests have waited for `growth_interval`. Requests go to the
/// lowest free replica, so the highest one that was used within `idle_time` gives the peak load.
/// The pool shrinks to one growth step above that peak, which keeps it from flapping.
class pool_sizer {
 public:
  static constexpr tick growth_interval = 100, idle_time = 60'000;

  /// `in_hand`: the requests that one replica is given at a time.
  pool_sizer(std::uint32_t min, std::uint32_t max, std::uint32_t in_hand);

  /// A request has found no free replica, whether it waits or is refused.
  void on_wait(tick now) noexcept;
  /// A waiting request has been given to a replica, here or on another node.
  void on_served() noexcept { ++served_; }
  /// No request waits any more, and not because they were refused.
  void on_drained(tick now) noexcept {
    if (!waiting_since_) return;
    waited_ = now - *waiting_since_;
    drained_at_ = now;
    waiting_since_.reset();
  }
  /// The local replica with this index has a request.
  void on_use(std::size_t replica, tick now) noexcept { last_used_[replica] = now; }

  /// When `resize` is due; none: not before the next `on_wait`.
  std::optional<tick> next_resize() const noexcept;
  /// Returns the new size. `may_grow`: further replicas would help.
  std::uint32_t resize(tick now, bool may_grow) noexcept;
  /// Only this many replicas could be created.
  void limit_to(std::uint32_t size) noexcept { size_ = size; }

  bool is_waiting() const noexcept { return waiting_since_.has_value(); }
  std::uint32_t size() const noexcept { return size_; }
  /// The replicas that the current load needs, regardless of the limits on the size. It counts
  /// those beyond the `remote` ones that work for this node on its peers.
  std::uint32_t wanted(tick now, std::uint32_t remote) const noexcept;

 private:
  std::uint32_t peak(tick now) const noexcept;

  const std::uint32_t min_, max_, in_hand_;
  std::uint32_t size_;
  std::vector<std::optional<tick>> last_used_;
  std::optional<tick> waiting_since_;
  tick waited_ = 0, drained_at_ = 0;  ///< the length and the end of the last wait
  tick resized_at_ = 0;  ///< the last call of `resize`
  double arrived_ = 0, served_ = 0;  ///< while requests wait; both decay
  tick decayed_at_ = 0;
};

}  // namespace coppice::detail
