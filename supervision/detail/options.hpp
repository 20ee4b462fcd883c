// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/backoff.hpp>
#include <coppice/supervision/spec.hpp>

#include <chrono>
#include <cstdint>
#include <string>

/// The structs that supervision/options.hpp names. They are defined here because the builder needs
/// them, and its header must not declare their names in `coppice`. All defaults come from spec.hpp.
namespace coppice::detail {

template <class Spec, class Field>
Field spec_default(Field Spec::*field) {
  return Spec{}.*field;
}

/// For `children::add`, `supervise` and `subtree`. The fields are those of `child_spec`, except
/// that the backoff is a `retry_options`.
struct child_options {
  std::string id{};
  coppice::restart restart = spec_default(&child_spec::restart);
  coppice::shutdown shutdown = spec_default(&child_spec::shutdown);
  std::chrono::milliseconds start_deadline = spec_default(&child_spec::start_deadline);
  std::uint32_t capacity = spec_default(&child_spec::capacity);
  coppice::overflow overflow = spec_default(&child_spec::overflow);
  bool keep_mailbox = spec_default(&child_spec::keep_mailbox);
  bool reject_while_restarting = spec_default(&child_spec::reject_while_restarting);
  bool own_thread = spec_default(&child_spec::own_thread);
  bool significant = spec_default(&child_spec::significant);
  child_kind kind = spec_default(&child_spec::kind);
  std::uint64_t mailbox_bytes = spec_default(&child_spec::mailbox_bytes);
  retry_options backoff = spec_default(&child_spec::backoff);
  bool park = spec_default(&child_spec::park);

  operator child_spec() const;
};

/// For `children::dynamic`.
struct dynamic_options {
  /// The supervisor itself, as a child. Its shutdown is `infinity` unless it is set here.
  child_options own{};
  /// The template of its children, which are numbered from 1. The id is not used.
  child_options child{};
  /// The strategy is not used.
  supervisor_spec supervisor{};
  /// A request for one more child is refused with `limit`. 1 to 10,000,000.
  std::uint32_t max_children = spec_default(&dynamic_spec::most);

  operator dynamic_spec() const;
};

/// The queue that holds the messages and due reminders of a durable group.
struct inbox_options {
  /// As `queue_options::retry`.
  retry_options retry = spec_default(&inbox_spec::retry);
  /// Messages in flight from each node. One actor gets at most a quarter of them. 1 to 60,000.
  std::uint32_t max_in_flight = spec_default(&inbox_spec::in_hand);
  /// The backlog at which senders are refused with `limit`. 32 to 100,000,000.
  std::uint64_t capacity = spec_default(&inbox_spec::most);
  /// As `queue_options::attempt_timeout`.
  std::chrono::milliseconds attempt_timeout = spec_default(&inbox_spec::each);
  /// As `queue_options::report_after`.
  std::chrono::milliseconds report_after = spec_default(&inbox_spec::report_after);

  operator inbox_spec() const;
};

/// For `children::replicas`, `keyed`, `singleton` and `topic`.
struct group_options {
  std::string id{};
  /// The role of the nodes that run the group. Empty: all nodes that have it in their tree.
  std::string role{};
  /// Replicas on each node. 1 to 1,000.
  std::uint32_t replicas = spec_default(&group_spec::copies);
  /// Requests that one replica gets at a time. The others wait at the group. Up to 60,000; 0: no
  /// limit.
  std::uint32_t max_in_flight = spec_default(&group_spec::in_hand);
  /// The template of the group's actors. The id is not used.
  child_options child{};
  /// In a keyed group, an actor that is idle for this long is passivated. 100 ms to 24 h.
  std::chrono::milliseconds passivate_after = spec_default(&group_spec::idle);
  /// Active actors of a keyed group. At the limit an idle actor is passivated, or else the request
  /// is refused with `limit`. 1 to 1,000,000.
  std::uint32_t capacity = spec_default(&group_spec::most);
  /// How long a request may wait for a replica or for its key's actor. After that it is refused as
  /// `overloaded`. 1 ms to 24 h; 0: until its deadline.
  std::chrono::milliseconds max_wait = spec_default(&group_spec::max_wait);
  /// Lets a pool grow to this size on each node while requests wait, and shrink back to `replicas`.
  /// Requires `max_in_flight`. From `replicas` to 1,000; 0: the size is fixed.
  std::uint32_t max_replicas = spec_default(&group_spec::max_copies);
  /// How messages from `deliver` and reminders reach the actors of a durable group.
  inbox_options inbox{};
  /// How long a durable group keeps the reply to a request with an `idempotency_key`. 1 s to 10
  /// years.
  std::chrono::milliseconds idempotency_ttl = spec_default(&group_spec::idempotency_ttl);

  operator group_spec() const;
};

/// For `children::guard`.
struct guard_options {
  std::string id{};
  /// A failed request is retried up to `max_attempts` times after the first attempt, within the
  /// caller's deadline and the retry budget. `no_backoff`: never.
  retry_options retry = spec_default(&guard_spec::retry);
  /// How long one attempt waits for its reply. 1 ms to 24 h; 0: until the caller's deadline.
  std::chrono::milliseconds attempt_timeout = spec_default(&guard_spec::each);
  /// After `max_attempts` consecutive failures, the next one opens the circuit breaker: requests
  /// are refused as `parked`, except for one probe after each delay. `no_backoff`: no breaker.
  retry_options breaker = spec_default(&guard_spec::breaker);
  /// Attempts in flight. Other requests wait, at most 10,000 of them. Up to 60,000; 0: no limit.
  std::uint32_t max_in_flight = spec_default(&guard_spec::in_hand);
  /// Attempts that start within any second. Other requests wait. Up to 100,000; 0: no limit.
  std::uint32_t per_second = spec_default(&guard_spec::per_second);
  /// How long a request may wait because of these two limits. After that it is refused as
  /// `overloaded`. 1 ms to 24 h; 0: until its deadline.
  std::chrono::milliseconds max_wait = spec_default(&guard_spec::max_wait);

  operator guard_spec() const;
};

/// For `children::queue` and `subscribe`.
struct queue_options {
  /// Names the queue as a child and in the store.
  std::string id{};
  /// The role of the nodes that deliver its messages. Empty: all nodes that have a consumer.
  std::string role{};
  /// The delays between attempts. After `max_attempts` failures, the message is a dead letter.
  retry_options retry = spec_default(&queue_spec::retry);
  /// Messages in flight on each node. 1 to 60,000.
  std::uint32_t max_in_flight = spec_default(&queue_spec::in_hand);
  /// Messages in the whole queue. On several nodes the queue may exceed this by an eighth, or by 32
  /// if that is more. 32 to 100,000,000.
  std::uint64_t capacity = spec_default(&queue_spec::most);
  /// Counted from the start of the handler. 10 ms to 24 h.
  std::chrono::milliseconds attempt_timeout = spec_default(&queue_spec::each);
  /// An older message becomes a dead letter, which is deleted after the same time again. 1 s to 10
  /// years.
  std::chrono::milliseconds time_to_live = spec_default(&queue_spec::life);
  /// A message that has kept failing for this long is reported as a problem. 1 ms to 10 years.
  std::chrono::milliseconds report_after = spec_default(&queue_spec::report_after);

  operator queue_spec() const;
};

}  // namespace coppice::detail
