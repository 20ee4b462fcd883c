// SPDX-License-Identifier: BSD-3-Clause
// Finds the nodes that use a store, without writing to it.
//
// A pooler hides its clients, and `pg_stat_activity` hides what other roles do, but every role can
// read `pg_locks`. Each request of a node takes a shared lock, and an idle node reads once in each
// `probe_interval`. The check holds these locks exclusively until it sees a request wait for one.
#include <coppice/runtime/engines/postgresql/schema_private.hpp>
#include <coppice/runtime/engines/postgresql/shard_statements_private.hpp>
#include <coppice/runtime/engines/postgresql/store_location_private.hpp>
#include <coppice/runtime/engines/postgresql/store_private.hpp>
#include <coppice/runtime/engines/postgresql/usage_statements_private.hpp>
#include <coppice/runtime/store/health_private.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <thread>

namespace coppice::store {

namespace pg {
namespace {

class usage_check {
 public:
  explicit usage_check(const server_options& to) : options_(to), cluster_(to.cluster) {}
  /// A pooler discards its backend if the client disconnects inside a transaction.
  ~usage_check() { server_.abandon_transaction(); }

  result<usage> run() {
    if (auto connected = server_.open(options_); !connected) return connected.error();
    const auto here = locate_store(server_, cluster_.name);
    if (!here) return here.error();
    if (here->mark.id.empty()) return usage{};
    if (server_.is_pooled())
      if (auto connected = other_client_.open(options_); !connected) return connected.error();
    if (auto held = hold_requests(); !held) return name_lock_holders(held.error());
    if (auto watched = watch(); !watched)
      found_.possible.insert("the check did not finish: " + watched.error().why()->what);
    return found_;
  }

 private:
  static constexpr std::chrono::milliseconds watch_time = 3 * probe_interval, sample_interval{20};

  /// The columns of `list_users`.
  enum column : std::uint8_t { description, is_waiting, is_in_transaction };

  result<void> hold_requests() {
    const auto held = server_.execute(
        {{begin_read_committed},
         {apply_settings, {for_transaction, no_time_limit}},
         {allow_long_transaction},
         {limit_hold,
          {int8(snapshot_hold::max_wait.count()), int8(snapshot_hold::max_duration.count())}},
         {lock_for_restore, {cluster_.lock}},
         {lock_out_readers, {cluster_.lock}}});
    if (!held) return held.error();
    return {};
  }

  /// Returns `why` unless an open transaction explains it.
  result<usage> name_lock_holders(const error& why) {
    server_.abandon_transaction();
    const auto listed = server_.transact({{list_users, {cluster_.lock}}});
    if (!listed) return why;
    const rows& users = listed->front();
    for (int i = 0; i < users.count(); ++i)
      if (users.number(i, is_in_transaction) != 0)
        found_.certain.insert(std::string{users.bytes(i, description)} +
                              " has a transaction open on this store; if its client is dead, end "
                              "it with pg_terminate_backend");
    if (found_.certain.empty()) return why;
    return found_;
  }

  result<void> watch() {
    const auto end = std::chrono::steady_clock::now() + watch_time;
    for (; std::chrono::steady_clock::now() < end; std::this_thread::sleep_for(sample_interval))
      if (auto sampled = sample(); !sampled || !found_.certain.empty()) return sampled;
    if (!server_.is_pooled()) return sample();
    // The check may occupy the backend that a node waits for. A pooler serves clients in order, so
    // no node has been left waiting if another client is served while the locks are still held.
    if (other_client_.execute({{backend_pid}}) && sample()) return {};
    return error{errc::timeout, "the pooler has no second connection free; check its pool_size"};
  }

  /// Findings accumulate, because a pooler's backend shows only its latest client.
  result<void> sample() {
    const auto listed = server_.execute({{refresh_activity}, {list_users, {cluster_.lock}}});
    if (!listed) return listed.error();
    const rows& users = listed->back();
    for (int i = 0; i < users.count(); ++i) {
      const std::string backend{users.bytes(i, description)};
      if (users.number(i, is_waiting) != 0)
        found_.certain.insert(backend + " is sending requests to this store");
      else found_.possible.insert(backend + " belongs to this cluster, but may be paused or dead");
    }
    return {};
  }

  const server_options& options_;
  const cluster_scope cluster_;
  std::chrono::milliseconds timeout_ = connection::default_timeout;
  connection server_{options_.stop, timeout_}, other_client_{options_.stop, timeout_};
  usage found_;
};

}  // namespace
}  // namespace pg

result<usage> find_postgresql_users(const server_options& to) { return pg::usage_check{to}.run(); }

}  // namespace coppice::store
