// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/deadline.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace coppice::wire {

/// What bounds the traffic between two nodes. Each has a default, a unit in its name or type, and
/// a reason; `docs/internals/wire.md` says what happens at each of them.
struct limits {
  /// The longest message, all its pieces together. Bounds what a peer can make us hold for a
  /// message that is not complete, per lane.
  std::size_t message_bytes = std::size_t{16} * 1024 * 1024;

  /// What may wait per peer and lane, unwritten or not acknowledged. Bounds what a slow
  /// or absent peer costs; when it is reached, senders have to wait. Answers, and what keeps
  /// watches, links and addresses true, may use as much again; beyond that the session ends.
  std::size_t send_buffer_bytes = std::size_t{8} * 1024 * 1024;

  /// What has arrived is acknowledged at the latest after so many bytes, well below the send
  /// buffer, so that a stream never waits for a timer ...
  std::size_t ack_every_bytes = std::size_t{256} * 1024;

  /// ... and at the latest after so long, so that a quiet sender's buffer empties too.
  std::chrono::milliseconds ack_every{50};

  /// How long a dial may take to look up the host and connect.
  std::chrono::milliseconds connect_deadline{5'000};

  /// How long each step may take until a link has a session: TLS, where every byte that arrives is
  /// a step, then each frame of the handshake. TLS as a whole may take `handshake_steps` times
  /// this.
  std::chrono::milliseconds handshake_deadline{5'000};

  /// How long a session outlives its connection: long enough for a switch to restart, short enough
  /// that those who wait for an answer are told within seconds.
  std::chrono::milliseconds session_limit{10'000};

  /// The first pause between two dials; doubled each time, up to ...
  std::chrono::milliseconds reconnect_first{50};

  /// ... this: so long may it take to notice that a peer is back which does not dial itself.
  std::chrono::milliseconds reconnect_most{2'000};

  /// Incoming links that have not said who they are; one more, and the oldest of them is closed.
  std::uint32_t pending_handshakes = 64;

  /// Addresses of ours that a peer may hold, and of a peer's that we hold, at a time.
  std::uint32_t remote_addresses = 65'536;

  /// Asks that may wait for one peer's answers.
  std::uint32_t pending_asks = 100'000;

  /// How many microseconds the thread that reads looks for the next bytes before it sleeps, where
  /// the last ones came as quickly. 0: it sleeps at once.
  std::uint32_t busy_wait_us = 50;

  /// The memory that a node may use with its child processes, in addition to its cgroup's limit.
  /// -1: only that limit applies. 0: the node ignores its memory usage.
  std::int64_t memory_bytes = -1;

  bool operator==(const limits&) const = default;
};

/// So slow may a peer be that answers: on a machine with more to do than it can, a handshake takes
/// seconds, and one that is given up and begun again adds to that. Who only drips bytes is rid of.
inline constexpr int handshake_steps = 4;

constexpr std::chrono::milliseconds longest_handshake(std::chrono::milliseconds deadline) noexcept {
  return detail::bounded_wait(handshake_steps * detail::bounded_wait(deadline));
}

/// After so long a carrier has said how a dial has ended.
constexpr std::chrono::milliseconds longest_dial(const limits& l) noexcept {
  return detail::bounded_wait(detail::bounded_wait(l.connect_deadline) +
                              longest_handshake(l.handshake_deadline));
}

}  // namespace coppice::wire
