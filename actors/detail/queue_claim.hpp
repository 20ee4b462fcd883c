// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <cstdint>

namespace coppice::detail {

/// Lets any worker run an actor that waits in a run queue, without searching for its entry there.
/// The worker *borrows* the actor, and the entry stays where it is.
///
///     unqueued --enqueue--> queued --borrow--> borrowed --dequeue--> due
///     unqueued <--dequeue-- queued <-give_back-- borrowed
///     unqueued <---------------------give_back---------------------- due
///
/// A scheduled actor has exactly one entry, and only the thread that holds it calls `enqueue` or
/// `dequeue`. A borrowed actor stays scheduled: it neither parks nor frees itself.
class queue_claim {
 public:
  /// Before the entry goes into a queue, or from one queue to another.
  void enqueue() noexcept {
    if (!has_entry()) state_.store(state::queued, std::memory_order_release);
  }
  /// For the holder of the entry: whether it comes from a queue, and needs `dequeue`.
  bool has_entry() const noexcept {
    return state_.load(std::memory_order_relaxed) != state::unqueued;
  }
  /// False: the borrower holds the entry now, and the caller must not touch the actor again.
  bool dequeue() noexcept { return advance(state::queued, state::unqueued, state::due); }

  /// A hint.
  bool can_borrow() const noexcept {
    return state_.load(std::memory_order_relaxed) == state::queued;
  }
  bool borrow() noexcept {
    state seen = state::queued;
    return state_.compare_exchange_strong(seen, state::borrowed, std::memory_order_acq_rel);
  }
  /// False: the caller holds the entry, and must put it into a queue.
  bool give_back() noexcept { return advance(state::borrowed, state::queued, state::unqueued); }

 private:
  enum class state : std::uint8_t { unqueued, queued, borrowed, due };

  /// Returns whether the state was `expected`.
  bool advance(state expected, state then, state otherwise) noexcept {
    state seen = expected;
    while (!state_.compare_exchange_weak(seen, seen == expected ? then : otherwise,
                                         std::memory_order_acq_rel)) {
    }
    return seen == expected;
  }

  std::atomic<state> state_{state::unqueued};
};

}  // namespace coppice::detail
