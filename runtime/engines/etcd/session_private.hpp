// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/etcd/etcd_private.hpp>
#include <coppice/runtime/engines/etcd/layout_private.hpp>
#include <coppice/runtime/engines/etcd/protocol_private.hpp>

#include <chrono>
#include <cstdint>
#include <stop_token>
#include <string>

namespace coppice::store {

/// A node's connection to its store in etcd. Each transaction runs only if the store still has the
/// identity that the node first saw. After `unreachable` the caller opens a new session.
class etcd_session {
 public:
  /// `options` and `stop` must outlive the session.
  etcd_session(server_options& options, const std::string& server, const std::stop_token& stop)
      : options_(options), stop_(stop), keys_(options.cluster), line_(options, server) {}

  /// Checks the store's mark. A process that has not seen a store yet creates a missing one.
  result<void> open();
  const etcd_keys& keys() const noexcept { return keys_; }

  /// If etcd is full, makes room and returns `limit`; the transaction may have been applied.
  result<etcd_message> run(transaction t) { return run_guarded(t, false); }
  /// Like `run`, but repeats the transaction after making room.
  result<etcd_message> run_repeatable(transaction t) { return run_guarded(t, true); }
  /// Returns the result of the range request.
  result<etcd_message> get(const etcd_range& range);
  /// Adds the write of a record to `to`: a deletion if `value` is empty, with a lease if it is a
  /// tombstone. `key` has no cluster prefix.
  result<void> put_record(transaction& to, const std::string& key, const std::string& value);

  /// Resets the timeout. To be called after all requests of an operation have succeeded, because a
  /// fast request says nothing about a slow one that follows it.
  void reset_timeout();
  /// Compacts etcd if this node has written enough since it last did.
  void compact_if_due();

 private:
  result<etcd_message> run_guarded(transaction& t, bool repeatable);
  result<void> await_end_of_hold(std::chrono::steady_clock::time_point deadline);
  result<etcd_message> post(const char* path, std::string_view body, bool repeatable);

  server_options& options_;
  const std::stop_token& stop_;
  const etcd_keys keys_;
  etcd_connection line_;
  std::string mark_;  ///< as stored; empty until the session is open
  bool is_shard_ = false;
  std::uint64_t lease_ = 0;
  std::chrono::steady_clock::time_point lease_until_{};
};

}  // namespace coppice::store
