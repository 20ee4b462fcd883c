// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/health.hpp>
#include <coppice/runtime/queue/detail/broker_codec.hpp>
#include <coppice/runtime/queue/detail/broker_window.hpp>
#include <coppice/runtime/queue/detail/delivery_limiter.hpp>

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>

namespace coppice::detail {

struct bridge_context;
class broker_consumer;
class ordered_window;

/// The broker has sent something, or the poll interval has passed.
struct poll_broker {
  using runtime_only = void;
};

/// Keeps a queue's messages on a broker. Those that have failed go to the queue's partitions, so
/// retries and dead letters work alike for all queues. So do those that the broker cannot take,
/// unless that would break an order. It runs inside one actor, which has a thread of its own.
class broker_bridge {
 public:
  static constexpr std::chrono::milliseconds poll_interval{200};

  /// `consumes`: this node also delivers messages.
  broker_bridge(const actor_base& owner, const broker_codec& codec,
                std::shared_ptr<delivery_limiter> queue, std::shared_ptr<event_broker> broker,
                cell_ptr partitions, bool consumes);
  ~broker_bridge();
  broker_bridge(const broker_bridge&) = delete;
  broker_bridge& operator=(const broker_bridge&) = delete;

  void start();
  /// `encoding_failure`: why the event could not be encoded as `body`, or null.
  void enqueue(std::string body, std::optional<std::string> key, const char* encoding_failure,
               reply_slot<done> slot);
  /// Publishes, reads what the broker has sent, and delivers.
  void poll();
  void stop();
  /// Whether messages are in flight that a graceful stop waits for.
  bool is_busy() const;

 private:
  std::size_t unconfirmed() const noexcept;
  void enqueue_in_order(broker_window::message m);
  void refuse(reply_slot<done>& slot, const error& why);
  void fail(reply_slot<done>& slot, const error& why);
  /// Answers the producer when the store has answered.
  broker_codec::on_stored relay_to(reply_slot<done> slot);
  void publish();
  void update_lag();
  void publish_lag(std::optional<std::uint64_t> lag);
  void register_schema();

  const std::unique_ptr<const bridge_context> context_;
  delivery_limiter& queue_;
  const std::shared_ptr<event_broker> broker_;
  const health_signal health_;  ///< the queue's ref leads here, and its partitions count for it
  const bool consumes_;
  // One of the two publishes.
  std::optional<broker_window> unordered_;
  std::unique_ptr<ordered_window> ordered_;
  std::unique_ptr<broker_consumer> consumer_;  ///< null: this node only enqueues
  std::size_t enqueued_in_flight_ = 0;  ///< on their way into the store
  tick next_lag_update_ = 0;
  metric_series* lag_ = nullptr;
  bool is_registered_ = false;  ///< the catalog has the schema, or is getting it
  bool publishing_fails_ = false;  ///< as last logged
};

}  // namespace coppice::detail
