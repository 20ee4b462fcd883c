// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// The options of the builder `children`. Each converts to the struct of spec.hpp that has the same
/// prefix. detail/options.hpp describes their fields.
///
/// A call that passes options as a braced list does not need this header, which only names the
/// types. Programs of earlier releases may use these names themselves, so the headers of those
/// releases must not include this one.

#include <coppice/actors/retry.hpp>
#include <coppice/supervision/detail/options.hpp>

namespace coppice {

/// The options of one child of a supervisor: its id, how it is restarted and stopped, and the
/// limits of its mailbox. For `children::add`, `supervise`, `subtree` and `external`.
///
///     top.add<poller>({.id = "poller", .backoff = {}});
using child_options = detail::child_options;

/// The options of a dynamic supervisor, which starts children on request: those of the supervisor,
/// those of its children, and their maximum number. For `children::dynamic`.
using dynamic_options = detail::dynamic_options;

/// The options of a group of actors: its id, the nodes that run it, its size and its limits. For
/// `children::replicas`, `isolated`, `keyed`, `singleton` and `topic`.
///
///     top.replicas<greeter>({.id = "greeters", .replicas = 4});
using group_options = detail::group_options;

/// The options of a guard, which adds retries, a circuit breaker and rate limits to the requests
/// for another actor. For `children::guard`.
using guard_options = detail::guard_options;

/// The options of an inbox: the queue through which messages from `deliver` and reminders reach a
/// durable group. For `group_options::inbox`.
using inbox_options = detail::inbox_options;

/// The options of a persistent queue: its id, its retries, its capacity and its time limits. For
/// `children::queue`, `subscribe` and `activity`.
///
///     top.queue({.id = "payments", .max_in_flight = 1, .attempt_timeout = 2s}, accounts);
using queue_options = detail::queue_options;

}  // namespace coppice
