// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/servers_private.hpp>

#include <libpq-fe.h>

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

/// Turns `server_options` into connections of libpq.
namespace coppice::store::pg {

inline constexpr std::chrono::milliseconds reply_timeout{5'000};

inline constexpr std::string_view failure_prefix = "PostgreSQL: ";
inline error failure(const std::string& what, errc code = errc::unreachable) {
  return {code, std::string{failure_prefix} + what};
}
std::string one_line(std::string text);

struct disconnect {
  void operator()(PGconn* open) const noexcept { PQfinish(open); }
};
using libpq_connection = std::unique_ptr<PGconn, disconnect>;

/// One address of one server. An empty member leaves the URL's value in place.
struct server_address {
  std::string host{}, port{}, ip{};

  /// Whether libpq would block to resolve `host`.
  bool needs_lookup() const;
};

/// The servers that the URL, its service file or the environment list, in order; at least one.
std::vector<server_address> hosts_of(const server_options& to);
/// `require_standby`, which is true by default if `hosts_of` finds several servers.
bool requires_standby(const server_options& to);
/// What to append to a connection error if `ca` overrides the URL's `sslmode`; otherwise empty.
std::string sslmode_advice(const server_options& to);

/// Begins a connection, which `PQconnectPoll` continues.
result<libpq_connection> start_dialling(const server_options& to, const server_address& only);
/// The option `connect_timeout`, which `PQconnectPoll` leaves to its caller.
std::chrono::seconds connect_timeout_of(PGconn* begun);

}  // namespace coppice::store::pg
