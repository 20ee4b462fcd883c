// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/health.hpp>
#include <coppice/runtime/queue/detail/broker_intake.hpp>
#include <coppice/runtime/queue/detail/broker_window.hpp>
#include <coppice/runtime/queue/detail/delivery_limiter.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace coppice::detail {

/// The broker has sent something, or the poll interval has passed.
struct poll_broker {
  using runtime_only = void;
};

/// What the bridge needs to know of the queue's event type. `body` is a message on the broker.
struct broker_codec {
  using on_stored = std::function<void(const result<done>&)>;

  bool bare;  ///< the body is the event's only field
  /// Null if this build cannot read the message.
  request* (*decode)(const std::string& body, std::string_view names);
  /// The event's size in the store; `failure` is set if it cannot be encoded.
  std::size_t (*stored_size)(const std::string& body, const char*& failure);
  /// Enqueues the event in the store, as a request of `sender`.
  void (*store)(cell& sender, cell* partitions, const std::string& body, std::int64_t timeout_ms,
                on_stored then);
};

/// Keeps a queue's messages on a broker. Those that the broker cannot take, and those that have
/// failed, go to the queue's partitions, so retries and dead letters work alike for all queues.
///
/// It publishes and consumes over separate connections, because a broker that blocks publishers
/// still delivers. It runs inside one actor, which has a thread of its own.
class broker_bridge {
 public:
  static constexpr std::chrono::milliseconds poll_interval{200};

  /// `consumes`: this node also delivers messages.
  broker_bridge(const actor_base& owner, const broker_codec& codec,
                std::shared_ptr<delivery_limiter> queue, std::shared_ptr<event_broker> publisher,
                cell_ptr partitions, bool consumes);

  void start();
  /// `encoding_failure`: why the event could not be encoded as `body`, or null.
  void enqueue(std::string body, const char* encoding_failure, reply_slot<done> slot);
  /// Publishes, reads what the broker has sent, and delivers.
  void poll();
  void stop_consuming() noexcept { consumes_ = false; }
  /// Whether messages are in flight that a graceful stop waits for.
  bool is_busy() const;

 private:
  void refuse(reply_slot<done>& slot, const error& why);
  void fail(reply_slot<done>& slot, const error& why);
  /// Answers the producer when the store has answered.
  broker_codec::on_stored relay_to(reply_slot<done> slot);
  void store_undecoded(queue_stray message, std::int64_t timeout_ms, broker_codec::on_stored then);
  std::int64_t wall_ms() const noexcept;
  owned_span trace_origin(const event_broker::taken& m) const;
  bool delivers() const;
  std::uint32_t prefetch();
  void publish();
  void consume();
  void log_suspension();
  void deliver(broker_intake::message&& m);
  void acknowledge(broker_intake::message& m);
  void move_to_store(broker_intake::message&& m);
  void move_undecodable_to_store(broker_intake::message&& m);

  const actor_base& owner_;
  cell& here_;
  const broker_codec& codec_;
  const std::shared_ptr<delivery_limiter> queue_;
  const cell_ptr partitions_;
  const health_signal health_;  ///< the queue's ref leads here, and its partitions count for it
  bool consumes_;
  broker_window publisher_;
  std::optional<broker_window> consumer_;
  broker_intake intake_;
  std::uint32_t prefetch_ = 0;
  std::size_t consumed_in_flight_ = 0;  ///< with the consumer, or on their way into the store
  std::size_t enqueued_in_flight_ = 0;  ///< on their way into the store
  // As last logged.
  bool suspended_ = false, publishing_fails_ = false, consuming_fails_ = false;
};

}  // namespace coppice::detail
