// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/trace_context.hpp>
#include <coppice/runtime/queue/detail/broker_codec.hpp>
#include <coppice/runtime/queue/detail/delivery_limiter.hpp>
#include <coppice/runtime/queue/detail/partitioned_broker.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace coppice::detail {

/// What the parts of a `broker_bridge` share. They all run in its actor.
struct bridge_context {
  using on_outcome = std::function<void(const result<void>&)>;

  const actor_base& owner;
  cell& here;
  const broker_codec& codec;
  const std::shared_ptr<delivery_limiter> queue;
  const cell_ptr partitions;
  mutable bool is_poll_requested = false;

  std::int64_t wall_ms() const noexcept;
  /// Makes the bridge poll. It may be called on any thread.
  std::function<void()> waker() const;
  /// Makes the bridge poll once, after the messages and replies that are waiting for it.
  void request_poll() const;
  /// False while the queue is paused or the node is drained.
  bool is_active() const noexcept;
  /// Whether the node is stopping, and starts no more deliveries.
  bool is_gate_closed() const noexcept;
  owned_span trace_origin(const event_broker::headers& with) const;

  /// Asks the consumer. The attempt timeout starts with its handler. `mark` identifies the message
  /// to durable consumers, unless its `lane` is empty.
  std::shared_ptr<attempt> deliver(request* event, call_mark mark, delivery_progress told,
                                   tick timeout, on_outcome then) const;
  void store_undecoded(queue_stray message, std::int64_t timeout_ms,
                       broker_codec::on_stored then) const;
};

/// A message as the store keeps it, whether or not this build can decode it.
queue_stray stray_in(const broker_message& message);
/// Nothing: the message has neither a trace nor a deferral tag.
std::optional<trace_context> context_in(const event_broker::headers& with) noexcept;

/// The consuming half of a `broker_bridge`.
class broker_consumer {
 public:
  broker_consumer() = default;
  virtual ~broker_consumer() = default;
  broker_consumer(const broker_consumer&) = delete;
  broker_consumer& operator=(const broker_consumer&) = delete;

  /// Reads what the broker has sent, and delivers.
  virtual void poll() = 0;
  /// Starts no more deliveries.
  virtual void stop() = 0;
  /// Whether a graceful stop must wait.
  virtual bool is_busy() const = 0;
  /// Whether it has stopped a partition for a reason that needs an operator.
  virtual bool has_stopped_partition() const { return false; }
};

/// For a broker that takes an acknowledgement for each message. `bridge` must outlive the result.
std::unique_ptr<broker_consumer> make_acknowledging_consumer(const bridge_context& bridge,
                                                             std::shared_ptr<event_broker> from);
/// `bridge` and `from` must outlive the result.
std::unique_ptr<broker_consumer> make_partitioned_consumer(const bridge_context& bridge,
                                                           partitioned_broker& from);

}  // namespace coppice::detail
