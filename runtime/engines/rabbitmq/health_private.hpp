// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/availability_private.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace coppice::detail {

/// Derives a broker's availability from what one client sees over successive connections. A lost
/// connection or server is no outage, and a new connection is no recovery from being full. Pure.
class rabbitmq_health {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  struct status {
    store::availability state = store::availability::available;
    std::string reason{};
    bool operator==(const status&) const = default;
  };
  /// How long a failed publish counts: longer than the longest delay between two connections.
  static constexpr std::chrono::seconds hold_time{10};

  explicit rabbitmq_health(std::size_t servers);

  void connected();
  void connect_failed(std::string reason);
  /// A resource alarm has started or ended.
  void blocked(std::string reason);
  void unblocked();
  void publish_confirmed();
  void publish_rejected(time_point now);
  /// A connection has ended with publishes that were rejected or never confirmed.
  void publishes_abandoned(time_point now);
  /// The number of ready messages. It tells a full queue from one without a leader, which also
  /// rejects publishes, and shows an idle client that there is room again.
  void queue_length(std::uint32_t ready);
  bool needs_queue_length() const noexcept { return rejecting_; }

  /// Empty until the first connection has succeeded or all servers have been tried.
  std::optional<status> current(time_point now) const;

 private:
  const std::size_t failures_for_outage_;
  std::size_t connect_failures_ = 0, abandoned_ = 0;  ///< consecutive
  bool has_connected_ = false;
  bool rejecting_ = false;  ///< no sign of room since the last rejection
  std::uint32_t full_length_ = 0;  ///< measured after that rejection; 0: not yet
  std::string connect_error_, alarm_;
  time_point rejected_at_{}, abandoned_at_{}, full_until_{};
};

}  // namespace coppice::detail
