// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/status_board_private.hpp>
#include <coppice/runtime/tcp/socket.hpp>

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace coppice::tcp {

/// A connection that has `started` later gets a second outcome, for its end.
enum class connection_outcome : std::uint8_t {
  started,
  start_failed,
  refused,  ///< the node has no room for it
  served,
  probed,  ///< the peer has left without giving its actor anything to do
  crashed,
  peer_fault  ///< the peer and the listener's options disagree
};

/// The outcome of a connection that has closed, unless it was a probe or its actor has crashed.
connection_outcome outcome_of(close_reason why) noexcept;

/// Judges a listener by its connections of the last minute. Pure.
///
/// Probes count neither for nor against it. Failed starts and refusals are compared with the other
/// new connections, so that old ones cannot hide an outage. Crashes and the faults of peers are
/// compared with all connections, because a few bad peers may be the only ones that reconnect.
class listener_health {
 public:
  explicit listener_health(std::string listener) noexcept : listener_(std::move(listener)) {}

  void add(connection_outcome what, std::string cause, detail::tick now);
  /// `open`: the connections whose actors are running.
  std::vector<detail::status_finding> findings(std::uint64_t open, detail::tick now) const;

 private:
  static constexpr auto outcomes = static_cast<std::size_t>(connection_outcome::peer_fault) + 1;
  static constexpr detail::tick period_ms = 5'000;
  static constexpr std::size_t periods = 12;

  struct bucket {
    detail::tick period = 0;
    std::array<std::uint64_t, outcomes> counts{};
  };

  std::uint64_t count(connection_outcome what, detail::tick now) const;

  const std::string listener_;
  std::array<bucket, periods> buckets_{};
  std::array<std::string, outcomes> last_causes_;
};

}  // namespace coppice::tcp
