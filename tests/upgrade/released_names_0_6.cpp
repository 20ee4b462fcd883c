// SPDX-License-Identifier: BSD-3-Clause
// Like released_names.cpp, for a program of release 0.6. It is a separate file because these
// headers declare the names that a program of release 0.3 may define.
#include <coppice/actors/actor.hpp>
#include <coppice/actors/ask.hpp>
#include <coppice/actors/backoff.hpp>
#include <coppice/actors/caf/interop.hpp>
#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/codec/encodable.hpp>
#include <coppice/actors/codec/reader.hpp>
#include <coppice/actors/codec/ref_codec.hpp>
#include <coppice/actors/codec/ref_port.hpp>
#include <coppice/actors/codec/shape.hpp>
#include <coppice/actors/codec/writer.hpp>
#include <coppice/actors/enum_names.hpp>
#include <coppice/actors/event.hpp>
#include <coppice/actors/exit_reason.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/actors/label.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/log_level.hpp>
#include <coppice/actors/mailbox_policy.hpp>
#include <coppice/actors/metrics.hpp>
#include <coppice/actors/observer.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/actors/priority.hpp>
#include <coppice/actors/readiness.hpp>
#include <coppice/actors/ref.hpp>
#include <coppice/actors/result.hpp>
#include <coppice/actors/retry.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/actors/task.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/actors/testing/probe.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/actors/trace.hpp>
#include <coppice/coppice.hpp>
#include <coppice/runtime/cluster/channel.hpp>
#include <coppice/runtime/cluster/cluster.hpp>
#include <coppice/runtime/cluster/directory.hpp>
#include <coppice/runtime/cluster/drain.hpp>
#include <coppice/runtime/cluster/liveness.hpp>
#include <coppice/runtime/cluster/liveness_options.hpp>
#include <coppice/runtime/cluster/opinion.hpp>
#include <coppice/runtime/cluster/permissions.hpp>
#include <coppice/runtime/cluster/phi.hpp>
#include <coppice/runtime/config/config.hpp>
#include <coppice/runtime/config/formats.hpp>
#include <coppice/runtime/config/keys.hpp>
#include <coppice/runtime/config/limits.hpp>
#include <coppice/runtime/config/liveness_options.hpp>
#include <coppice/runtime/config/settings.hpp>
#include <coppice/runtime/durable/commit.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/journal.hpp>
#include <coppice/runtime/durable/key_listing.hpp>
#include <coppice/runtime/durable/store_monitor.hpp>
#include <coppice/runtime/durable/table.hpp>
#include <coppice/runtime/engines/etcd/engine.hpp>
#include <coppice/runtime/engines/kafka/engine.hpp>
#include <coppice/runtime/engines/postgresql/engine.hpp>
#include <coppice/runtime/engines/rabbitmq/engine.hpp>
#include <coppice/runtime/groups/durable.hpp>
#include <coppice/runtime/groups/queue.hpp>
#include <coppice/runtime/groups/queue_office.hpp>
#include <coppice/runtime/groups/single.hpp>
#include <coppice/runtime/http/api.hpp>
#include <coppice/runtime/http/client.hpp>
#include <coppice/runtime/http/door.hpp>
#include <coppice/runtime/http/fetch.hpp>
#include <coppice/runtime/http/http.hpp>
#include <coppice/runtime/http/json.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/metrics.hpp>
#include <coppice/runtime/http/presence.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/http/stream.hpp>
#include <coppice/runtime/http/testing.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/node/rate_limit.hpp>
#include <coppice/runtime/process/external.hpp>
#include <coppice/runtime/process/isolated.hpp>
#include <coppice/runtime/process/testing.hpp>
#include <coppice/runtime/queue/activity.hpp>
#include <coppice/runtime/queue/admin.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/single/single.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/runtime/tcp/connect.hpp>
#include <coppice/runtime/tcp/listener.hpp>
#include <coppice/runtime/tcp/socket.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/runtime/testing/tcp.hpp>
#include <coppice/runtime/wire/association.hpp>
#include <coppice/runtime/wire/certificates.hpp>
#include <coppice/runtime/wire/exchange.hpp>
#include <coppice/runtime/wire/frame.hpp>
#include <coppice/runtime/wire/frame_queue.hpp>
#include <coppice/runtime/wire/handshake.hpp>
#include <coppice/runtime/wire/limits.hpp>
#include <coppice/runtime/wire/link.hpp>
#include <coppice/runtime/wire/session.hpp>
#include <coppice/runtime/wire/sockets.hpp>
#include <coppice/supervision/budget.hpp>
#include <coppice/supervision/calls.hpp>
#include <coppice/supervision/children.hpp>
#include <coppice/supervision/decision.hpp>
#include <coppice/supervision/failure_row.hpp>
#include <coppice/supervision/feed.hpp>
#include <coppice/supervision/key.hpp>
#include <coppice/supervision/mode.hpp>
#include <coppice/supervision/options.hpp>
#include <coppice/supervision/plan.hpp>
#include <coppice/supervision/report.hpp>
#include <coppice/supervision/spec.hpp>
#include <coppice/supervision/supervised_tree.hpp>
#include <coppice/supervision/tree.hpp>
#include <coppice/supervision/verdict.hpp>

#include <tuple>

using namespace coppice;
using namespace coppice::testing;

struct reply_set {};
struct delegate {};
struct time_left {};
struct postpone {};
struct reentrant_actor {};
struct responder {};
struct spawn_child {};
struct spawn_child_options {};
struct find_child {};
struct children_of {};
struct stop_child {};
struct spawn_subtree {};
struct actor_key {};
struct cluster_of {};
struct registry {};
struct registry_ref {};
struct registry_entry {};
struct find_entries {};

/// Each name would be ambiguous if the library declared it too.
using own_names =
    std::tuple<reply_set, delegate, time_left, postpone, reentrant_actor, responder, spawn_child,
               spawn_child_options, find_child, children_of, stop_child, spawn_subtree, actor_key,
               cluster_of, registry, registry_ref, registry_entry, find_entries>;
