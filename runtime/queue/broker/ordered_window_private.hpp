// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/queue/detail/broker_window.hpp>
#include <coppice/runtime/queue/detail/partitioned_broker.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

namespace coppice::detail {

/// Tracks publishes that must not go to the store instead of the broker, because they would
/// overtake earlier ones, or miss the topic's other readers. During an outage they wait here, and
/// fail by their deadlines without having been sent. Pure except for the broker.
class ordered_window {
 public:
  struct message : broker_window::message {
    tick deadline = 0;  ///< for sending it
    std::optional<std::string> names{};  ///< if they are not those of `attach_names`
  };

  /// `to` must outlive the window.
  explicit ordered_window(partitioned_broker& to) : to_(to) {}
  ~ordered_window() { to_.forget(); }
  ordered_window(const ordered_window&) = delete;
  ordered_window& operator=(const ordered_window&) = delete;

  void attach_names(const std::string& names);
  void add(message m);
  /// Sets `kept`, `failed`, `trouble` and `warning`.
  broker_window::actions advance(tick now);
  /// All messages that are not confirmed by then fail.
  void close_at(tick then) noexcept { closes_at_ = then; }
  std::size_t size() const noexcept { return unsent_.size() + in_flight_.size(); }
  std::size_t bytes() const noexcept { return bytes_; }

 private:
  void receive(broker_window::actions& to);
  /// Returns why not all messages could be sent, if the broker is to blame.
  std::optional<error> send(tick now, broker_window::actions& to);
  void expire(tick now, const error& why, broker_window::actions& to);
  void fail(message& m, const error& why, broker_window::actions& to);

  partitioned_broker& to_;
  std::string names_;
  std::deque<message> unsent_;
  std::map<std::uint64_t, message> in_flight_;
  std::size_t bytes_ = 0;
  std::uint64_t last_ = 0;
  bool open_ = false;
  tick next_expiry_ = 0, last_progress_ = 0;
  std::optional<tick> closes_at_;
};

}  // namespace coppice::detail
