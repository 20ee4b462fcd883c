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

/// What is in flight to a broker. One that is lost, refuses, or says nothing costs no time: what is
/// in flight, and what comes until the broker is well again, goes into the store. Pure but for the
/// broker and the clock.
class broker_window {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  struct put {
    std::uint64_t number = 0;
    std::string body;
    reply_slot<done> slot;
  };
  /// What its owner has to do.
  struct actions {
    std::vector<reply_slot<done>> kept;
    std::vector<put> to_store;  ///< the broker is away: the store has room for them
    std::vector<event_broker::taken> events;
    bool lost = false;  ///< a connection, and the events that came over it: they come again
    std::string trouble;  ///< why
    std::string warning;  ///< for the log; empty: none
  };

  /// `clock` is read again after what may block.
  broker_window(std::shared_ptr<event_broker> to, std::function<time_point()> clock)
      : to_(std::move(to)), clock_(std::move(clock)) {}
  ~broker_window() { to_->forget(); }
  broker_window(const broker_window&) = delete;
  broker_window& operator=(const broker_window&) = delete;

  void add(std::string body, reply_slot<done> slot);
  void attach_names(const std::string& names) { to_->attach_names(names); }
  std::size_t size() const noexcept { return all_.size(); }
  std::size_t bytes() const noexcept { return bytes_; }
  /// `in_hand`: so many events may come at a time; 0: none. Another number than before takes a
  /// connection of its own.
  actions go_on(std::uint32_t in_hand);
  void confirm(std::uint64_t tag);
  bool is_open() const noexcept { return open_; }
  /// Calls `then` once, on another thread, when there is something to hear.
  void wait(std::function<void()> then) {
    if (open_) to_->wait(std::move(then));
  }

 private:
  void hear(actions& to);
  void send(actions& to);
  void lose(const std::string& why, actions& to);
  /// Of what is in flight.
  std::optional<put> taken_out(std::uint64_t number);

  const std::shared_ptr<event_broker> to_;
  const std::function<time_point()> clock_;
  std::deque<put> all_;  ///< the first ones are in flight
  std::size_t bytes_ = 0, in_flight_ = 0;
  std::uint64_t last_ = 0;
  bool open_ = false;
  /// It has kept or handed out something since it was lost. Until then a single event tries it.
  bool proven_ = true;
  bool refuses_ = false;  ///< some of what was put: no more is sent over this connection
  std::uint32_t in_hand_ = 0;  ///< as it was opened
  std::string failed_;  ///< why the last confirmation did; empty: it did not
  time_point heard_{};  ///< or sent the first one that waits
  time_point next_try_{};
  std::chrono::milliseconds rest_{0};  ///< before the next try but one
};

}  // namespace coppice::detail
