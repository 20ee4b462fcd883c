// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>
#include <coppice/actors/detail/wheel.hpp>

#include <atomic>
#include <cstdint>
#include <memory>

namespace coppice::detail {

/// Follows the work that an actor has at one moment, and ignores what it begins later. An actor
/// that always has a request open is never idle, but it does finish that work. See `cell::follow`.
struct accepted_work {
  /// Each stage includes what the previous one has begun: a message starts a handler, and a handler
  /// leaves requests that have a continuation.
  enum class stage : std::uint8_t { fresh, mailbox, handlers, continuations, finished };

  /// Beside interleaved handlers, one that answers no request may be an endless background loop.
  static constexpr tick background_handler_ms = 60'000;

  std::atomic<stage> now{stage::fresh};  ///< any thread may read it
  /// Any thread: the last deadline of the requests that the actor is handling.
  std::atomic<tick> replies_due{0};
  std::uint64_t last_message = 0;  ///< the value of `cell::handled` after the accepted messages
  tick handlers_since = 0;
  /// Once finished: expires when the requests that are in reply slots at that time are answered.
  std::weak_ptr<const void> slot_requests;
};

/// Held by the requests that an actor has put into reply slots since `cell::follow` last finished.
struct slot_token {
  std::shared_ptr<const slot_token> next;  ///< which thus covers these requests too
};

/// Keeps a copy of `token` until the request is answered, or returns to its sender.
void hold_until_answered(request& x, std::shared_ptr<const void> token);

}  // namespace coppice::detail
