// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Persistent queues. Include this header to use `children::queue`; see docs/concepts/queues.md.
///
///     struct paid {
///       static constexpr std::string_view name = "shop.paid";
///       std::string account;
///       static constexpr auto key = &paid::account;    // optional: in order per account
///       using reply = coppice::done;
///     };
///     coppice::ref<paid> payments = top.queue("payments", top.keyed<account>("accounts"));
///
/// A request to `payments` is answered when the message is committed. The queue then delivers it
/// until the consumer succeeds, or the message becomes a dead letter.

#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/queue/detail/builder.hpp>
