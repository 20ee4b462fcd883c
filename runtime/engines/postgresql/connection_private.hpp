// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/postgresql/dial_private.hpp>
#include <coppice/runtime/engines/postgresql/primary_choice_private.hpp>
#include <coppice/runtime/engines/postgresql/statements_private.hpp>
#include <coppice/runtime/engines/postgresql/values_private.hpp>
#include <coppice/runtime/store/servers_private.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::store::pg {

/// A statement with its parameters in binary format, which it does not own.
struct query {
  statement sql;
  std::vector<std::string_view> parameters{};
  bool waits_only_for_rows = false;  ///< an earlier query has taken all its other locks
};

class successor_watch;

/// What a synchronous standby must confirm if `require_standby` is set.
enum class confirm : std::uint8_t {
  nothing,
  reads,  ///< it has all that the transaction has read, and still followed this primary afterwards
  commit  ///< it also has all that the transaction has written
};

/// A connection to a server, directly or through a pooler. Functions block; not thread-safe.
///
/// A pooler may run each transaction on another backend, which it shares with other clients. A
/// pooled connection therefore keeps no state on the server: it repeats its settings in every
/// transaction and prepares no statements.
///
/// Errors: `limit`, the disk is full; `invalid`, the server will never accept the data; `later`,
/// a row is locked, see `query::waits_only_for_rows`;
/// `unreachable`, anything else, and the transaction may have been committed.
class connection {
 public:
  static constexpr std::chrono::milliseconds default_timeout = reply_timeout;

  /// Both arguments must outlive the connection's requests. `timeout` limits each round trip. When
  /// it expires, the connection closes and doubles it, so that a slow request succeeds on a retry.
  connection(const std::stop_token& stop, std::chrono::milliseconds& timeout) noexcept
      : stop_(stop), timeout_(timeout) {}
  ~connection() { PQfinish(handle_); }
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;

  /// Connects to the newest primary. With `require_standby`, a standby must confirm that it
  /// follows.
  result<void> open(const server_options& to, purpose use = purpose::write);
  bool is_open() const noexcept { return handle_ != nullptr; }
  bool is_pooled() const noexcept { return pooled_; }
  bool needs_standby() const noexcept { return options_.require_standby == true; }
  /// Disconnects. Returns `why`, and so do all later requests.
  error close(error why);

  /// Runs the queries in one round trip as one READ COMMITTED transaction under `apply_settings`,
  /// and returns a result for each. A commit whose wait for the standby is cancelled fails.
  ///
  /// `reads` run in the same round trip, but after the commit, so that the transaction holds no
  /// lock while the server waits to send their rows. Their results follow, unless one of them
  /// fails.
  result<std::vector<rows>> transact(std::vector<query> queries, confirm needed = confirm::nothing,
                                     std::vector<query> reads = {});
  /// Runs the queries in one round trip, as part of a transaction that the caller begins,
  /// configures and commits.
  result<std::vector<rows>> execute(const std::vector<query>& queries);
  /// With `require_standby`, waits until a synchronous standby has every commit so far. It works
  /// inside a transaction, and no backend waits meanwhile. A failure closes the connection.
  result<void> await_standby();
  /// Rolls back the open transaction, if there is one.
  void abandon_transaction();

 private:
  using time_point = std::chrono::steady_clock::time_point;

  /// The results of a pipeline's queries, up to the first that has failed.
  struct replies {
    std::vector<rows> results{};
    std::optional<error> failed{};
  };

  result<std::vector<rows>> transact_in_block(std::vector<query> queries, confirm needed,
                                              std::vector<query> reads);
  result<void> update_settings();
  result<void> prepare(const std::vector<query>& queries);
  result<replies> exchange(const std::vector<query>& queries);
  result<void> check_standby();
  result<void> await_position(rows standbys, std::uint64_t position);
  result<void> check_same_server(std::uint64_t start);
  bool send(const query& q);
  result<replies> receive(std::span<const query> sent);
  result<void> wait_for_result(time_point deadline, successor_watch& watch);
  error lost();
  static void on_notice(void* self, const PGresult* notice);

  const std::stop_token& stop_;
  std::chrono::milliseconds& timeout_;
  std::string time_limit_;  ///< the parameter of the last `apply_settings`
  server_options options_{};  ///< `open` gives `require_standby` a value
  std::uint64_t timeline_ = 0;  ///< of the server; 0: unknown
  PGconn* handle_ = nullptr;
  std::optional<error> closed_;
  std::set<std::string_view> prepared_;
  std::size_t transactions_ = 0;
  std::uint64_t server_start_ = 0;
  bool pooled_ = true;
  bool standby_wait_cancelled_ = false;
};

}  // namespace coppice::store::pg
