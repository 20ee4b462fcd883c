// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/attempt_gate.hpp>
#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/detail/envelope.hpp>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

/// One attempt to deliver a queued message. Its timeout must not run while the message waits behind
/// others, so the request carries this state through groups, guards and other nodes, and the
/// consumer updates it when the handler starts. See docs/internals/queues.md.
namespace coppice::detail {

struct core;

/// What a partition tells a durable consumer, so that it can keep its deduplication table small.
/// Sent between nodes: fields are appended.
struct delivery_progress {
  /// The partition's lowest number that may still be delivered. 0: the sender did not say.
  std::uint64_t floor = 0;
  /// The first number of a dead letter that is being retried. 0: this is not a retried dead letter.
  std::uint64_t origin = 0;
  /// The highest earlier number with the same key that may still be delivered. 0: there is none.
  std::uint64_t previous = 0;
  /// Rises whenever a message leaves the partition.
  std::uint64_t epoch = 0;
  /// Inclusive ranges above `floor` that will never be delivered again.
  std::vector<std::pair<std::uint64_t, std::uint64_t>> settled{};
  /// The `route_hash` of the key by which the queue has ordered the message; of the empty text if
  /// it has none. 0: the sender did not say.
  std::uint64_t key = 0;
  /// The message is part of a run, and may be handled only if this one has been applied. 0: none.
  std::uint64_t follows = 0;
};

/// A message as a newer build encoded it, with fields that this build does not know.
struct original_message {
  std::string shape;
  std::string names;  ///< hashes of its field names; may be empty
  std::string fields;
};

/// Thread-safe.
class attempt {
 public:
  enum class phase : std::uint8_t {
    waiting,  ///< in a mailbox or wait queue of this node
    remote,  ///< waiting on another node, where it cannot be withdrawn
    running
  };
  /// Reports a change to the guard's caller or to the sending node. False: withdrawn there.
  using listener = std::function<bool(phase)>;

  attempt(core& home, attempt_gate::slot of_queue, tick timeout_ms, delivery_progress known,
          listener upstream = {}) noexcept;
  ~attempt() { end(); }
  attempt(const attempt&) = delete;
  attempt& operator=(const attempt&) = delete;

  /// False: the attempt has ended, and the request must not be handled or sent.
  bool enter(phase next) noexcept;
  /// Ends the attempt if it is still waiting on this node.
  bool withdraw() noexcept;
  /// The attempt has been answered or has timed out.
  void end() noexcept;
  /// The sender has ended. A node that stops still waits for a handler that is running.
  void abandon() noexcept;
  bool has_started() const noexcept { return started_; }
  /// False again after a failover, or while the message waits for a restart of its actor.
  bool is_running() const noexcept { return deadline() != 0; }
  /// When the running handler times out. 0: no handler is running.
  tick deadline() const noexcept;
  /// It has timed out, but its sender still takes a success.
  bool is_awaited_late() const noexcept { return is_awaited_late_; }

  const attempt_gate::slot queue;
  const tick timeout;
  const delivery_progress progress;

 private:
  friend class late_reply;

  static constexpr tick is_ended = -3, is_waiting = -2, is_remote = -1;
  void count(tick before, tick after) noexcept;

  core& home_;
  const listener upstream_;
  std::atomic<tick> state_{is_waiting};  ///< from 0 up: when the handler started
  std::atomic<bool> started_{false}, abandoned_{false}, is_awaited_late_{false};
};

/// The attempt that `x` belongs to. Null: `x` is not a delivery.
inline attempt* attempt_of(const request& x) noexcept {
  const call_mark* const mark = x.mark();
  return mark ? mark->delivery.get() : nullptr;
}

/// Whether `x`, which may be null, is a delivery.
inline bool has_attempt(const node* x) noexcept {
  return x && x->type->kind == node_kind::request && attempt_of(*static_cast<const request*>(x));
}

/// The number of a delivery's message. A dead letter gets another one when it is retried.
std::uint64_t first_number_of(const call_mark& delivery) noexcept;
/// A text that all attempts of one message share. The mark must have a `lane`.
std::string key_of_delivery(const call_mark& delivery);

/// The sender's side of an attempt: waits for the handler to start, and then for its timeout. Used
/// by the sending actor only. Abandons the attempt when it is destroyed.
class attempt_timer {
 public:
  attempt_timer() noexcept = default;
  ~attempt_timer() {
    if (attempt_) attempt_->abandon();
  }
  attempt_timer(const attempt_timer&) = delete;
  attempt_timer& operator=(const attempt_timer&) = delete;

  /// As `cell::prepare_ask`, for the attempt in `mark`. The request expires unless its handler has
  /// started by `start_by`.
  request* prepare(cell& sender, cell* to, request* x, waiting& w, const call_mark& mark,
                   tick start_by);
  /// Call when `w` resumes. True: there is no reply yet and time is left, so `w` keeps waiting.
  bool extend(waiting& w);
  /// After `extend` has returned false without a reply: no handler was running.
  bool expired_waiting() const noexcept { return expired_waiting_; }

  bool withdraw() noexcept { return attempt_ && attempt_->withdraw(); }
  void end() noexcept;
  const attempt* get() const noexcept { return attempt_.get(); }

 private:
  friend class late_reply;

  std::shared_ptr<attempt> attempt_;
  tick start_by_ = 0;
  bool expired_waiting_ = false;
};

/// Keeps waiting for the reply of a handler that has exceeded its attempt's timeout.
class late_reply : public waiting {
 public:
  /// `timed_out` has just resumed without a reply. `until_then` 0: there is no deadline.
  late_reply(const waiting& timed_out, const attempt_timer& of, tick until_then);
  ~late_reply();

 private:
  const std::shared_ptr<attempt> attempt_;
};

}  // namespace coppice::detail
