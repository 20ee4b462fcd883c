// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/http/http.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace coppice::http {

/// An HTTP request for an `http::client` to send. The reply is the response, of any status. See
/// `client` for the errors.
struct fetch {
  std::string method = "GET";
  std::string url{};  ///< `http://` or `https://`; encoded, see `encoded` in client.hpp
  std::vector<std::pair<std::string, std::string>> headers{};
  std::string body{};
  using reply = response;

  /// Whether the client or a guard may repeat the request (RFC 9110, 9.2.2).
  bool idempotent() const noexcept {
    return method == "GET" || method == "HEAD" || method == "PUT" || method == "DELETE" ||
           method == "OPTIONS" || method == "TRACE";
  }
};

/// The options of an `http::client`.
struct client_options {
  /// Maximum open connections, which are kept for reuse. Further requests wait for a free one. 1 to
  /// 10,000.
  std::uint32_t connections = 256;
  /// Maximum connections to one host and port.
  std::uint32_t per_host = 16;
  /// How many redirects of a GET, HEAD or POST are followed, at most 30. With 0 the redirect is the
  /// response. 301, 302 and 303 turn a POST into a GET. Credentials and custom headers are not sent
  /// to another origin.
  std::uint32_t redirects = 0;
  /// A larger response body fails the request. At least 1.
  std::size_t body_bytes = std::size_t{1024} * 1024;
  /// For untrusted URLs: connects only to public Internet addresses, whatever the host name, and
  /// uses no proxy. This protects services that are open only to this machine or its network.
  bool public_only = false;
  /// A file of trusted CA certificates that replaces the system's.
  std::string ca{};
};

/// An HTTP client actor. No thread blocks while waiting for a response.
///
///     auto web = shop.add<coppice::http::client>("web", coppice::http::client_options{});
///     ...
///     auto asking = ask(web_, coppice::http::fetch{.url = "https://bank.example/rates"}, 10s);
///     auto answer = co_await asking;      // result<response>, of any status
///
/// The ask's deadline covers the whole exchange. Errors:
/// - `unreachable`: no connection could be made; nothing was sent.
/// - `disconnected`, `timeout`: the request was sent, at least in part, but no response arrived.
/// - `denied`: `public_only` is set, and the host has no public address.
/// - `invalid`: the request is malformed; the message says what to change.
/// - `failed`: the response is larger than `body_bytes` or is not HTTP/1, or a redirect cannot be
///   followed.
/// - `overloaded`: 10,000 requests are already pending, or those pending fill `mailbox_bytes`.
class client : public actor<fetch> {
 public:
  explicit client(const client_options& options = {});
  ~client();

  void on(fetch what, reply_slot<response> slot);

 private:
  class engine;
  const std::unique_ptr<engine> engine_;
};

}  // namespace coppice::http
