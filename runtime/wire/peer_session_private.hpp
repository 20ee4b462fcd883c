// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/wire/association.hpp>
#include <coppice/runtime/wire/exchange.hpp>
#include <coppice/runtime/wire/link.hpp>
#include <coppice/runtime/wire/link_progress_private.hpp>
#include <coppice/runtime/wire/session.hpp>

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>

namespace coppice::wire {

/// The session with one peer and the link that carries it; either may be absent. Workers write to
/// it while the carrier's thread replaces both. Thread-safe unless stated otherwise.
class peer_session : public std::enable_shared_from_this<peer_session> {
 public:
  using duration = std::chrono::steady_clock::duration;

  // ---- of the carrier's thread --------------------------------------------------------------
  /// Starts a session. The result writes to the peer for as long as that session lasts.
  std::shared_ptr<outlet> begin(const limits& bounds);
  /// Attaches the link, resuming from what the peer has received. `ready`, if given, is sent first
  /// because it opens the link at the other end. False: the peer acknowledges unsent data.
  bool attach(link_ptr carrier, const received& by_peer, const association_action* ready);
  void detach();
  /// The result holds the messages that were sent; null: there was no session.
  std::shared_ptr<session> end();

  enum class acknowledgement : std::uint8_t { taken, room_again, invalid };
  /// `room_again`: senders that found the buffer full must be notified.
  acknowledgement acknowledged(const received& by_peer);
  /// The link is writable again.
  void writable(const wire::link& which);
  /// Whether a message that the peer must receive was dropped for lack of space. Reported once.
  bool overrun();
  /// How long the peer has acknowledged nothing while data is outstanding. `ran`: how long this
  /// node has run since the previous call.
  duration still_unconfirmed(duration ran);
  /// `is_partway`: these bytes end inside a frame or a message.
  void on_received(std::size_t bytes, bool is_partway) noexcept {
    (is_partway ? received_partway_ : received_whole_).fetch_add(bytes, std::memory_order_relaxed);
  }

  // ---- any thread ---------------------------------------------------------------------------
  /// A frame that is lost if no link carries the session.
  void control(frame_kind kind, std::span<const std::byte> payload);
  /// Writes queued data until the link is full. One thread writes at a time, and it also writes
  /// what other threads add meanwhile.
  void flush() noexcept;
  /// Null: no link carries the session.
  link_ptr link() const;
  /// Bytes that the peer has not acknowledged; empty: there is no session.
  std::optional<std::size_t> buffered() const;
  link_progress progress() const;

 private:
  class session_outlet;

  mutable std::mutex mutex_;
  std::shared_ptr<session> session_;
  std::uint64_t generation_ = 0;  ///< of the session
  link_ptr link_;
  bool writing_ = false;
  bool blocked_ = false;  ///< waiting for `writable`
  bool writable_ = false;  ///< it was called since the last write began
  std::array<bool, 2> wants_room_{};  ///< by lane
  bool owes_too_much_ = false;
  received confirmed_{};  ///< by the peer, at the last check
  duration unconfirmed_{0};
  std::uint64_t acknowledged_bytes_ = 0;
  std::atomic<std::uint64_t> received_whole_{0}, received_partway_{0};
};

}  // namespace coppice::wire
