// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// The options of the builder `children`.

#include <coppice/actors/mailbox_policy.hpp>
#include <coppice/actors/result.hpp>
#include <coppice/actors/retry.hpp>
#include <coppice/supervision/spec.hpp>

#include <chrono>
#include <cstdint>
#include <string>

namespace coppice {

/// A `restart` whose default depends on the kind of child.
struct restart_option {
  constexpr restart_option() noexcept = default;
  constexpr restart_option(restart chosen) noexcept : value(chosen), is_set(true) {}
  constexpr operator restart() const noexcept { return value; }

  restart value = restart::permanent;
  bool is_set = false;
};

/// How a supervisor runs one child, for `children::add`, `supervise`, `subtree` and `external`.
///
///     top.add<poller>({.id = "poller", .backoff = {}});
struct child_options {
  /// Names the child among its siblings and in paths. 1 to 64 bytes, without `/` or control
  /// characters.
  std::string id{};
  /// After which exits the child is restarted: by default `permanent`, or `transient` for a dynamic
  /// child.
  restart_option restart{};
  /// How long the child may take to stop before it is killed: up to 24 h, `brutal_kill` or
  /// `infinity`. For a supervisor, the builder makes it `infinity`.
  coppice::shutdown shutdown = std::chrono::seconds{5};
  /// The time from construction to the end of `started()`, after which the start has failed. 1 ms
  /// to 24 h.
  std::chrono::milliseconds start_deadline = std::chrono::seconds{5};
  /// The number of messages that may wait in its mailbox. 1 to 60,000.
  std::uint32_t capacity = 10'000;
  /// What happens to a message when the mailbox is full.
  coppice::overflow overflow = coppice::overflow::reject;
  /// Whether waiting messages survive a restart of this child alone. A restart together with its
  /// siblings always drops them.
  bool keep_mailbox = true;
  /// Whether requests are refused during a restart. Otherwise they wait, within their deadlines.
  bool reject_while_restarting = false;
  /// Gives the child a thread of its own, so that its handlers may block.
  bool own_thread = false;
  /// Whether its exit counts for the supervisor's `auto_shutdown`, which must be set. Not for a
  /// permanent child.
  bool significant = false;
  /// Set by the builder, and used only to count workers and supervisors.
  child_kind kind = child_kind::worker;
  /// The memory that waiting messages may take, including their strings and containers. 0:
  /// `system_options::mailbox_bytes`.
  std::uint64_t mailbox_bytes = 0;
  /// Delays the restarts, which then count against its `max_attempts` instead of the supervisor's
  /// intensity. `.backoff = {}` selects the usual delays. Not for a temporary child.
  retry_options backoff = no_backoff;
  /// What follows the backoff's last attempt. False: the supervisor gives up. True: requests are
  /// refused as `parked`, and a start is tried after each `max_delay`. Only for a child that is
  /// restarted alone.
  bool park = false;

  bool operator==(const child_options&) const = default;
};

/// The options of a dynamic supervisor and of its children, for `children::dynamic`.
struct dynamic_options {
  /// The supervisor itself, as a child. Its shutdown is `infinity` unless it is set here.
  child_options own{};
  /// The template of its children, which are numbered from 1. The id is not used.
  child_options child{};
  /// The strategy is not used.
  supervisor_spec supervisor{};
  /// A request for one more child is refused with `limit`. 1 to 10,000,000.
  std::uint32_t max_children = 1'000'000;
};

/// The options of the queue that holds the messages and due reminders of a durable group.
struct inbox_options {
  /// As `queue_options::retry`.
  retry_options retry{std::chrono::seconds{1}, std::chrono::hours{1}, 20};
  /// Messages in flight from each node. One actor gets at most a quarter of them. 1 to 60,000.
  std::uint32_t max_in_flight = 512;
  /// The backlog, with dead letters, at which senders are refused with `limit`. 32 to 100,000,000.
  std::uint64_t capacity = 1'000'000;
  /// As `queue_options::attempt_timeout`.
  std::chrono::milliseconds attempt_timeout = std::chrono::minutes{1};
  /// As `queue_options::report_after`.
  std::chrono::milliseconds report_after = std::chrono::minutes{1};
};

/// The options of a group of actors, for `children::replicas`, `isolated`, `keyed`, `singleton` and
/// `topic`.
///
///     top.replicas<greeter>({.id = "greeters", .replicas = 4});
struct group_options {
  /// Names the group as a child. Its replicas are numbered from 1.
  std::string id{};
  /// The role of the nodes that run the group. Empty: all nodes that have it in their tree.
  std::string role{};
  /// Replicas on each node. 1 to 1,000.
  std::uint32_t replicas = 1;
  /// Requests that one replica gets at a time. The others wait at the group. Up to 60,000; 0: no
  /// limit.
  std::uint32_t max_in_flight = 0;
  /// The template of the group's actors. The id is not used.
  child_options child{};
  /// In a keyed group, an actor that is idle for this long is passivated. 100 ms to 24 h.
  std::chrono::milliseconds passivate_after = std::chrono::minutes{10};
  /// Active actors of a keyed group. At the limit an idle actor is passivated, or else the request
  /// is refused with `limit`. 1 to 1,000,000.
  std::uint32_t capacity = 100'000;
  /// How long a request may wait for a replica or for its key's actor. After that it is refused as
  /// `overloaded`. 1 ms to 24 h; 0: until its deadline.
  std::chrono::milliseconds max_wait{0};
  /// Lets a pool grow to this size on each node while requests wait, and shrink back to `replicas`.
  /// Requires `max_in_flight`. From `replicas` to 1,000; 0: the size is fixed.
  std::uint32_t max_replicas = 0;
  /// How messages from `deliver` and reminders reach the actors of a durable group.
  inbox_options inbox{};
  /// How long a durable group keeps the reply to a request with an `idempotency_key`. 1 s to 10
  /// years.
  std::chrono::milliseconds idempotency_ttl = std::chrono::hours{24};
  /// For a singleton or a keyed group. Each node's builder gives its own value, and the available
  /// nodes with the lowest one run the group.
  std::uint32_t rank = 0;
  /// For a group of `in_memory` actors: a changed state is written to the store after this time,
  /// and restored after a crash or the loss of its node. 10 ms to 24 h; 0: there are no
  /// checkpoints.
  std::chrono::milliseconds checkpoint{0};
};

/// The retries, circuit breaker and rate limits in front of an actor, for `children::guard`.
struct guard_options {
  /// Names the guard as a child.
  std::string id{};
  /// A failed request is retried up to `max_attempts` times after the first attempt, within the
  /// caller's deadline and the retry budget. `no_backoff`: never.
  retry_options retry{std::chrono::milliseconds{50}, std::chrono::seconds{1}, 3};
  /// How long one attempt waits for its reply. 1 ms to 24 h; 0: until the caller's deadline.
  std::chrono::milliseconds attempt_timeout{0};
  /// After `max_attempts` consecutive failures, the next one opens the circuit breaker: requests
  /// are refused as `parked`, except for one probe after each delay. `no_backoff`: no breaker.
  retry_options breaker{std::chrono::seconds{1}, std::chrono::seconds{30}, 10};
  /// Attempts in flight. Other requests wait, at most 10,000 of them. Up to 60,000; 0: no limit.
  std::uint32_t max_in_flight = 0;
  /// Attempts that start within any second. Other requests wait. Up to 100,000; 0: no limit.
  std::uint32_t per_second = 0;
  /// How long a request may wait because of these two limits. After that it is refused as
  /// `overloaded`. 1 ms to 24 h; 0: until its deadline.
  std::chrono::milliseconds max_wait{0};
};

/// The options of a persistent queue, for `children::queue`, `subscribe` and `activity`.
///
///     top.queue({.id = "payments", .max_in_flight = 1, .attempt_timeout = 2s}, accounts);
struct queue_options {
  /// Names the queue as a child and in the store.
  std::string id{};
  /// The role of the nodes that deliver its messages. Empty: all nodes that have a consumer.
  std::string role{};
  /// The delays between attempts. After `max_attempts` failures, the message is a dead letter.
  retry_options retry{std::chrono::seconds{1}, std::chrono::hours{1}, 20};
  /// Messages in flight on each node. 1 to 60,000.
  std::uint32_t max_in_flight = 64;
  /// Messages and dead letters in the whole queue. On several nodes the queue may exceed this by an
  /// eighth, or by 32 if that is more. 32 to 100,000,000.
  std::uint64_t capacity = 1'000'000;
  /// Counted from the start of the handler. 10 ms to 24 h.
  std::chrono::milliseconds attempt_timeout = std::chrono::minutes{1};
  /// An older message becomes a dead letter. 1 s to 10 years.
  std::chrono::milliseconds time_to_live = std::chrono::days{7};
  /// A message that has kept failing for this long is reported as a problem. 1 ms to 10 years.
  std::chrono::milliseconds report_after = std::chrono::minutes{1};
};

/// Success, or `errc::invalid` with a message that says what to change.
result<void> validate(const child_options& spec);
/// The same for a child of a supervisor: whether their options agree.
result<void> validate(const child_options& spec, const supervisor_spec& of);
result<void> validate(const dynamic_options& spec);
result<void> validate(const group_options& spec);
result<void> validate(const guard_options& spec);
result<void> validate(const queue_options& spec);

namespace detail {

/// The options of the replica with this number.
child_options copy_spec(const group_options& spec, std::uint32_t number);
/// An inbox as a queue. Its messages do not expire.
queue_options as_queue(const inbox_options& inbox, std::string id, std::string role);

}  // namespace detail
}  // namespace coppice
