// SPDX-License-Identifier: BSD-3-Clause
// A program of release 0.3 that includes every header of that release, and defines names that later
// releases added. It must compile without warnings, so none of these headers may declare them.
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
#include <coppice/actors/event.hpp>
#include <coppice/actors/exit_reason.hpp>
#include <coppice/actors/failure_kind.hpp>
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
#include <coppice/actors/system.hpp>
#include <coppice/actors/task.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/actors/testing/probe.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/actors/trace.hpp>
#include <coppice/runtime/cluster/cluster.hpp>
#include <coppice/runtime/cluster/directory.hpp>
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
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/durable/key_listing.hpp>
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
#include <coppice/runtime/http/metrics.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/http/stream.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/node/rate_limit.hpp>
#include <coppice/runtime/queue/admin.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/single/single.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/runtime/testing/simulation.hpp>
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
#include <coppice/supervision/mode.hpp>
#include <coppice/supervision/plan.hpp>
#include <coppice/supervision/report.hpp>
#include <coppice/supervision/spec.hpp>
#include <coppice/supervision/supervised_tree.hpp>
#include <coppice/supervision/tree.hpp>
#include <coppice/supervision/verdict.hpp>

#include <tuple>

using namespace coppice;
using namespace coppice::http;

struct child_options {};
struct dynamic_options {};
struct group_options {};
struct guard_options {};
struct inbox_options {};
struct queue_options {};
struct retry_options {};
struct listener {};
struct listener_options {};
struct listener_state {};
struct get_listener_state {};
struct singleton {};
struct singleton_actor {};
struct singleton_ref {};
struct commit {};
struct fencing_token {};
struct retry_later {};
struct isolation_options {};
struct external_options {};
struct connected {};
struct disconnected {};
struct journal {};
struct table {};
struct find_keys {};
struct count_keys {};
struct index_ref {};
struct index_options {};

/// Each name would be ambiguous if the library declared it too.
using own_names =
    std::tuple<child_options, dynamic_options, group_options, guard_options, inbox_options,
               queue_options, retry_options, listener, listener_options, listener_state,
               get_listener_state, singleton, singleton_actor, singleton_ref, commit, fencing_token,
               retry_later, isolation_options, external_options, journal, table, find_keys,
               count_keys, index_ref, index_options, connected, disconnected>;
