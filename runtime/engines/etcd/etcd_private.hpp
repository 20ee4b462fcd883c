// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/libcurl_private.hpp>
#include <coppice/runtime/engines/etcd/message_private.hpp>
#include <coppice/runtime/store/servers_private.hpp>

#include <chrono>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>

namespace coppice::store {

class grpc_channel;

/// A gRPC connection to one etcd server. If the URL names a user, the connection logs in before
/// its first request and whenever etcd rejects its token. Not thread-safe.
class etcd_connection {
 public:
  /// Receives the next message of a response. Returns false to abort the request.
  using receiver = std::function<bool(const etcd_message&)>;

  /// `server`: host and port.
  etcd_connection(const server_options& to, const std::string& server);
  ~etcd_connection();
  etcd_connection(const etcd_connection&) = delete;
  etcd_connection& operator=(const etcd_connection&) = delete;

  /// `path` is a service and a method, such as `KV/Txn`.
  ///
  /// Errors: `limit`, etcd is full; `invalid`, the request can never succeed; `overloaded`, the
  /// response exceeds `max_response_bytes`; `unreachable`, the outcome is unknown and a later
  /// attempt may succeed.
  result<etcd_message> post(const char* path, std::string_view body,
                            std::chrono::milliseconds timeout);
  /// Sends a request whose response has no end. Blocks until `stop` is requested, the receiver
  /// aborts or the connection breaks, and returns the reason.
  error stream(const char* path, std::string_view body, const receiver& to);

  /// From now on a lost connection is an error and is not replaced, because a new connection might
  /// lead to a different etcd cluster.
  void keep_connection() noexcept { may_connect_ = false; }

  std::stop_token stop{};  ///< ends the wait for a response
  std::size_t max_response_bytes = std::size_t{256} << 20;

 private:
  result<void> log_in(std::chrono::milliseconds timeout);
  result<etcd_message> post_once(const char* path, std::string_view body,
                                 std::chrono::milliseconds timeout);
  result<void> call(const char* path, std::string_view body, std::chrono::milliseconds timeout,
                    const receiver& to);
  error failure(errc code, const std::string& reason) const;

  const server_options options_;
  const std::string server_, user_;
  std::string token_;
  std::unique_ptr<grpc_channel> channel_;  ///< null while there is no connection
  bool may_connect_ = true, logged_in_ = false;
};

/// A handle with the store's options for TLS. Throws if libcurl cannot be set up.
libcurl::easy etcd_handle(const server_options& options);
/// The scheme with host and port.
std::string etcd_origin(const server_options& options, const std::string& server);

/// Host and port of the server that `server_options::next_server` selects.
result<std::string> next_etcd_server(const server_options& options);

/// Whether the error's text contains `words`. etcd's status codes are too coarse to tell its errors
/// apart, and they differ between releases.
bool mentions(const error& failure, std::string_view words);

}  // namespace coppice::store
