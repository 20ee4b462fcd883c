// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/delivery_limiter.hpp>

#include <cstddef>
#include <utility>

namespace coppice::detail {

/// One partition's account with the limiter: its request for a permit, and the permits that its
/// stalled deliveries have given up.
class partition_permits {
 public:
  /// The limiter notifies `owner` when it grants a permit, and must outlive this object.
  partition_permits(delivery_limiter& limiter, cell_ptr owner)
      : limiter_(limiter), waiter_{std::move(owner)} {}
  partition_permits(const partition_permits&) = delete;
  partition_permits& operator=(const partition_permits&) = delete;

  /// See `delivery_limiter::enter`.
  delivery_limiter::entry request(tick now) {
    const auto how = limiter_.enter(waiter_, now);
    is_waiting_ = how == delivery_limiter::entry::wait;
    return how;
  }
  /// Nothing is deliverable. Returns a permit that was granted meanwhile and would stay unused.
  void on_idle() {
    if (std::exchange(is_waiting_, false)) withdraw();
  }
  /// Stops waiting for a permit and for the circuit breaker.
  void withdraw() { limiter_.forget(waiter_); }

  /// See `delivery_limiter::release_stalled`.
  bool release_stalled() {
    if (!limiter_.release_stalled()) return false;
    ++stalled_;
    return true;
  }
  void reclaim_stalled() {
    --stalled_;
    limiter_.reclaim_stalled();
  }

  /// The partition ends while `in_flight` deliveries, stalled ones included, have no outcome.
  void return_all(std::size_t in_flight) {
    withdraw();
    while (stalled_ > 0) reclaim_stalled();
    for (; in_flight > 0; --in_flight) limiter_.give_back();
  }

 private:
  delivery_limiter& limiter_;
  delivery_limiter::waiter waiter_;
  bool is_waiting_ = false;
  std::size_t stalled_ = 0;
};

}  // namespace coppice::detail
