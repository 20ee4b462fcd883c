// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/ask.hpp>
#include <coppice/runtime/queue/detail/broker.hpp>
#include <coppice/supervision/calls.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// A broker's `failure` as the producer sees it, who learns whether the message may be published.
error as_publish_error(const error& why);

/// Tracks the messages in flight to a broker. If the broker disconnects, rejects messages or times
/// out, those messages go to the store, as do new ones until it recovers, so producers do not wait
/// for it. Pure except for the broker and the clock.
class broker_window {
 public:
  /// Enough for 100,000 messages per second at a broker latency of 5 ms.
  static constexpr std::size_t max_in_flight = 1'000;

  using time_point = std::chrono::steady_clock::time_point;
  struct message {
    std::uint64_t number = 0;
    std::string body;
    reply_slot<done> slot;
    event_broker::headers with{};
  };
  struct failure {
    reply_slot<done> slot;
    error why;
  };
  /// What the caller must do.
  struct actions {
    std::vector<reply_slot<done>> kept;
    std::vector<message> to_store;  ///< the broker is unavailable: enqueue these in the store
    std::vector<failure> failed;  ///< answer these with their errors
    std::vector<event_broker::taken> events;
    bool lost = false;  ///< the connection has ended; the broker redelivers its messages
    std::string trouble;  ///< why the connection was lost
    std::string warning;  ///< for the log; empty: none
  };

  /// `clock` is read again after each call that may block.
  broker_window(std::shared_ptr<event_broker> to, std::function<time_point()> clock)
      : to_(std::move(to)), clock_(std::move(clock)) {}
  ~broker_window() { to_->forget(); }
  broker_window(const broker_window&) = delete;
  broker_window& operator=(const broker_window&) = delete;

  void add(std::string body, reply_slot<done> slot, event_broker::headers with = {});
  std::size_t size() const noexcept { return all_.size(); }
  std::size_t bytes() const noexcept { return bytes_; }
  /// `prefetch` is the prefetch count; 0: do not consume. Changing it opens a new connection.
  actions advance(std::uint32_t prefetch);
  void acknowledge(std::uint64_t tag);
  bool is_open() const noexcept { return open_; }
  /// Calls `then` once, on another thread, when the broker has sent something.
  void wait(std::function<void()> then) {
    if (open_) to_->wait(std::move(then));
  }

 private:
  void receive(actions& to);
  void send(actions& to);
  void lose(const std::string& why, actions& to);
  /// Removes a message that is in flight.
  std::optional<message> remove_confirmed(std::uint64_t number);

  const std::shared_ptr<event_broker> to_;
  const std::function<time_point()> clock_;
  std::deque<message> all_;  ///< the first ones are in flight
  std::size_t bytes_ = 0, in_flight_ = 0;
  std::uint64_t last_ = 0;
  bool open_ = false;
  /// The broker has confirmed or delivered a message since the last failure. Until then, one
  /// message at a time is published as a probe.
  bool proven_ = true;
  bool refuses_ = false;  ///< a publish was rejected, so no more is sent on this connection
  std::uint32_t prefetch_ = 0;  ///< the prefetch count of the connection
  std::string failed_;  ///< why the last acknowledgement failed; empty: it succeeded
  time_point last_progress_{};  ///< the last confirm, or the first publish after an idle period
  time_point next_try_{};
  std::chrono::milliseconds backoff_{0};  ///< the backoff after the next failure
};

}  // namespace coppice::detail
