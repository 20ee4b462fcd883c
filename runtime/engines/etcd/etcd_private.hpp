// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/libcurl_private.hpp>
#include <coppice/runtime/store/servers_private.hpp>

#include <boost/json/value.hpp>

#include <array>
#include <chrono>
#include <functional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>

namespace coppice::store {

/// A connection to the JSON gateway of one etcd server. If the URL names a user, the connection
/// logs in before its first request and whenever etcd rejects its token. Not thread-safe.
class etcd_connection {
 public:
  /// Receives the next bytes of a response. Returns false to abort the request.
  using receiver = std::function<bool(std::string_view)>;

  /// `server`: host and port.
  etcd_connection(const server_options& to, const std::string& server);
  etcd_connection(const etcd_connection&) = delete;
  etcd_connection& operator=(const etcd_connection&) = delete;

  /// Errors: `limit`, etcd is full; `invalid`, the request can never succeed; `overloaded`, the
  /// response exceeds `max_response_bytes`; `unreachable`, the outcome is unknown and a later
  /// attempt may succeed.
  result<boost::json::value> post(const char* path, std::string_view body,
                                  std::chrono::milliseconds timeout);
  /// Sends a request whose response has no end. Blocks until `stop` is requested, the receiver
  /// aborts or the connection breaks, and returns the reason.
  error stream(const char* path, std::string_view body, receiver to);
  /// On a connection to the peer port: gets an absolute path, whose response must be JSON.
  result<boost::json::value> get_from_peer(const char* path, std::string_view body,
                                           std::chrono::milliseconds timeout);
  /// On a connection to the peer port: the list of members, and the id of their cluster.
  result<std::pair<boost::json::value, std::string>> get_members(std::chrono::milliseconds timeout);

  /// From now on a lost connection is an error and is not replaced, because a new connection might
  /// lead to a different etcd cluster.
  void keep_connection() noexcept { may_connect_ = false; }

  std::stop_token stop{};  ///< ends the wait for a response
  std::size_t max_response_bytes = std::size_t{256} << 20;

 private:
  result<void> log_in(std::chrono::milliseconds timeout);
  void set_token(std::string_view token);
  result<boost::json::value> post_once(const char* path, std::string_view body,
                                       std::chrono::milliseconds timeout);
  result<long> transfer(const char* path, std::string_view body, std::chrono::milliseconds timeout,
                        receiver to);
  error failure(errc code, const std::string& reason) const;

  const std::string origin_, user_;
  const secret password_;
  libcurl::header_list headers_;
  const libcurl::easy curl_ = libcurl::make_easy();
  std::array<char, CURL_ERROR_SIZE> curl_error_{};
  bool may_connect_ = true, logged_in_ = false;
};

/// Host and port of the server that `server_options::next_server` selects.
result<std::string> next_etcd_server(const server_options& options);

/// Whether the error's text contains `words`. etcd's status codes are too coarse to tell its errors
/// apart, and they differ between releases.
bool mentions(const error& failure, std::string_view words);

}  // namespace coppice::store
