// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Publish and subscribe. Include this header to use `children::topic`; see
/// docs/concepts/topics.md.
///
///     coppice::ref<bid_placed> bids = top.topic<bid_placed>("bids");
///     top.subscribe("mail", bids, mailers);
///     top.subscribe("statistics", bids, totals);
///
/// A request to `bids` is answered when the message is stored for every subscription. Each
/// subscription is a queue with its own retries and dead letters.

#include <coppice/runtime/queue/detail/topic_builder.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>
