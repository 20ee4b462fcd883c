// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/attempt_gate.hpp>
#include <coppice/actors/detail/envelope.hpp>
#include <coppice/runtime/queue/detail/delivery_window.hpp>
#include <coppice/runtime/queue/detail/extra_retry_pace.hpp>
#include <coppice/runtime/queue/detail/outcome_memory.hpp>
#include <coppice/runtime/queue/detail/queue_progress.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>
#include <coppice/supervision/options.hpp>

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace coppice {
struct event_type;
}

/// The concurrency limit and circuit breaker that the partitions of one queue share on a node.
namespace coppice::detail {

class delivery_limiter;
class guard_rules;
class metric_series;
class partition_policy;
struct activity_type;
struct schema;

/// Tells a partition to continue delivering.
struct resume_partition {
  using runtime_only = void;
};

/// Sent by the group: makes the partition check that its record's version is unchanged.
struct check_partition {
  using runtime_only = void;
};

/// The policy for the partition `index` of a queue, which runs in the cell `here`.
std::unique_ptr<partition_policy> make_queue_policy(delivery_limiter& queue, const cell& here,
                                                    std::uint32_t index);

/// The outbox rows that a queue's partitions adopt, and the policy for their messages.
struct outbox_source {
  std::string receiver{};  ///< empty: none
  decltype(&make_queue_policy) make_policy = &make_queue_policy;
  const activity_type* activity = nullptr;  ///< null: the messages are not activities
};

class delivery_limiter {
 public:
  delivery_limiter(cell& group, const queue_options& how, cell_ptr to, const event_type& what,
                   const schema& fields, outbox_source rows = {});
  ~delivery_limiter();

  const queue_options spec;
  const std::shared_ptr<queue_progress> progress;
  const attempt_gate::slot gate_slot;
  const std::string path;  ///< of the queue
  const cell_ptr consumer;  ///< null: this node only enqueues
  const event_type& event;
  const schema& event_schema;  ///< the event's schema in this build
  const std::uint64_t incarnation;  ///< the incarnation id of this process
  outcome_memory outcomes;
  extra_retry_pace extra_retries;
  const std::atomic<bool>& awaits_build_check;  ///< see `queue_registry`
  const outbox_source source;

  queued_type message_type() const noexcept { return {&event, &event_schema}; }

  /// One partition's state in the limiter.
  struct waiter {
    cell_ptr who;
    bool waits = false;  ///< for a permit
    bool granted = false;  ///< it holds a permit that it has not used yet
    bool awaits_breaker = false;  ///< until the circuit breaker closes
  };
  enum class entry : std::uint8_t {
    allowed,  ///< the circuit breaker is closed: deliver
    probe,  ///< the consumer was unavailable, and this delivery tests whether it has recovered
    wait,  ///< the concurrency limit is reached; the partition will be notified
    breaker_open  ///< the circuit breaker is open; wait for a notification or for `next_probe`
  };
  /// Requests a permit for one delivery. After `allowed` or `probe` the caller holds it until
  /// `leave`.
  entry enter(waiter& s, tick now);
  /// Takes a permit only if no partition waits for one.
  bool try_enter();
  enum class outcome : std::uint8_t { answered, shed, unavailable };
  void leave(tick now, outcome how, bool probe, std::uint64_t random);
  void count_handled(tick now) noexcept;
  /// Returns an unused permit.
  void give_back();
  /// How many deliveries one actor of an inbox may have in flight now, at least 1.
  std::uint32_t receiver_share();
  /// Takes the permit of a delivery that waits in its actor's mailbox, if a partition needs one.
  /// After true, `reclaim_stalled` must precede the delivery's `leave` or `give_back`.
  bool release_stalled();
  void reclaim_stalled();
  tick next_probe();
  /// If the circuit breaker is open, the next delivery may probe the consumer at once.
  void allow_probe();
  void forget(waiter& s);
  /// A message is delivered for the first time, `ms` after it was enqueued.
  void observe_delay(std::int64_t ms) noexcept;

  /// Partitions that deliver on this node; 0 if the node is drained or the queue is paused.
  std::atomic<std::int32_t> active_partitions{0};

  /// For each partition, the newest number that its consumers may have heard of. Unlike
  /// `number_floor`, this needs no correct clock, but it ends with the process.
  std::array<std::atomic<std::uint64_t>, queue_lanes> last_numbers{};
  std::atomic<bool> has_warned_of_numbers{false};

  // Totals over this node's partitions.
  std::atomic<std::uint64_t> messages{0};  ///< with the dead letters
  metric_series &waiting, &awaiting_retry, &in_flight, &dead, &paused;
  metric_series &enqueued, &handled, &failures, &deleted, &refused;

 private:
  /// The caller holds a permit unless the result is `wait`.
  entry take_permit(waiter& s, tick now);
  /// Passes a permit to the next waiting partition, and returns that partition to be notified.
  cell_ptr release_permit();
  /// The same for a permit that is free. Null: there is none, or no partition waits.
  cell_ptr grant_permit();
  static void wake_partition(const cell_ptr& who);

  metric_series& delay_;
  std::mutex mutex_;
  const std::unique_ptr<guard_rules> breaker_;
  delivery_window window_{spec.max_in_flight};
  std::uint32_t used_ = 0, stalled_ = 0;
  std::deque<waiter*> waiters_;
  std::vector<waiter*> suspended_waiters_;
};

}  // namespace coppice::detail
