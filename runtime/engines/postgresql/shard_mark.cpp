// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/schema_private.hpp>
#include <coppice/runtime/engines/postgresql/shard_statements_private.hpp>
#include <coppice/runtime/engines/postgresql/store_location_private.hpp>
#include <coppice/runtime/engines/postgresql/store_private.hpp>
#include <coppice/runtime/store/shards/label_private.hpp>

#include <chrono>
#include <string>

namespace coppice::store {

namespace pg {
namespace {

result<server_contents> inspect_database(server_options& to) {
  const cluster_scope cluster{to.cluster};
  auto timeout = connection::default_timeout;
  connection server{to.stop, timeout};
  if (auto connected = server.open(to, purpose::read); !connected) return connected.error();
  const auto here = locate_store(server, cluster.name);
  if (!here) return here.error();
  if (here->mark.id.empty()) return server_contents{};
  const auto found = server.transact(
      {{find_store, {cluster.name}}, {read_one_value, {cluster.prefix + shard_list_key}}},
      confirm::reads);
  if (!found) return found.error();
  const store_mark mark = mark_in(found->front());
  if (const std::string unknown = check_store_format(mark); !unknown.empty())
    return failure(unknown, errc::invalid);
  const rows& list = found->back();
  return server_contents{mark.id, list.count() == 0 ? "" : std::string{list.bytes(0, 0)}};
}

/// Precedes the first label of a database, and returns the warning to log, if there is one. Only a
/// new home begins a store; its other shards may be schemas beside it.
result<std::string> prepare_database(connection& server, const server_options& to,
                                     const std::string& next) {
  result<std::string> warning = std::string{};
  if (const auto label = shard_label::in(next);
      label && label->state == shard_label::phase::creating) {
    const auto here = locate_store(server, to.cluster);
    if (!here) return here.error();
    if (!here->mark.id.empty()) return changed_concurrently();
    warning = check_other_schemas(server, *here);
    if (!warning) return warning;
  }
  if (auto ready = ensure_tables(server); !ready) return ready.error();
  return warning;
}

result<void> relabel_database(server_options& to, const std::string& next) {
  const cluster_scope cluster{to.cluster};
  std::chrono::milliseconds timeout = std::chrono::seconds{15};  // exceeds the wait for the lock
  connection server{to.stop, timeout};
  if (auto connected = server.open(to); !connected) return connected;
  const auto warning = to.id.empty() ? prepare_database(server, to, next) : std::string{};
  if (!warning) return warning.error();
  const auto done = server.transact(
      {{outwait_hold},
       {lock_for_restore, {cluster.lock}},
       {relabel_store, {cluster.name, int8(store_mark::shard_format), to.id, next}}},
      confirm::commit);
  if (!done) return done.error();
  if (done->back().count() == 0) return changed_concurrently();
  if (!warning->empty() && to.warn) to.warn(*warning);
  return {};
}

result<void> check_standby(const server_options& to) {
  if (!requires_standby(to)) return {};
  const auto connect = [&to](bool require_standby) {
    server_options options = to;
    options.require_standby = require_standby;
    auto timeout = connection::default_timeout;
    return connection{to.stop, timeout}.open(options, purpose::read);
  };
  if (auto reached = connect(false); !reached) return reached;
  if (auto confirmed = connect(true); !confirmed)
    return error{errc::invalid, confirmed.error().why()->what};
  return {};
}

}  // namespace
}  // namespace pg

const shard_api postgresql_shards{.inspect = &pg::inspect_database,
                                  .relabel = &pg::relabel_database,
                                  .prepare_hold = &prepare_postgresql_hold,
                                  .write = &write_postgresql_shard,
                                  .find_users = &find_postgresql_users,
                                  .check_standby = &pg::check_standby};

}  // namespace coppice::store
