// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// What most services need: `#include <coppice/coppice.hpp>`.
///
/// Include the headers for these separately: activities, channels, TCP, drains, labels, settings,
/// JSON, enum names, owned children, the patterns (such as `delegate` and `reply_set`), tests,
/// engines, CAF and the blocking HTTP client.

#include <coppice/actors/actor.hpp>
#include <coppice/actors/ask.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/metrics.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/actors/priority.hpp>
#include <coppice/actors/readiness.hpp>
#include <coppice/actors/retry.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/actors/trace.hpp>
#include <coppice/runtime/cluster/cluster.hpp>
#include <coppice/runtime/durable/commit.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/journal.hpp>
#include <coppice/runtime/durable/key_listing.hpp>
#include <coppice/runtime/durable/store_monitor.hpp>
#include <coppice/runtime/durable/table.hpp>
#include <coppice/runtime/http/fetch.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/presence.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/process/external.hpp>
#include <coppice/runtime/process/isolated.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/calls.hpp>
#include <coppice/supervision/children.hpp>
#include <coppice/supervision/key.hpp>
#include <coppice/supervision/mode.hpp>
#include <coppice/supervision/options.hpp>
#include <coppice/supervision/supervised_tree.hpp>
