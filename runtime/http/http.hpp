// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/unread_reply.hpp>
#include <coppice/actors/result.hpp>
#include <coppice/runtime/http/stream.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

/// HTTP `request` and `response`, the types that actors, routes and the HTTP clients exchange, and
/// the HTTP/1.1 `server` behind both a service's listener and a node's health, metrics and
/// management API. All of the server's resources are bounded. By default, without a token or
/// certificates, it listens on loopback only.
///
///     coppice::http::server api{{.address = "127.0.0.1:8080"}, [](const auto& request) {
///       return coppice::http::response{.body = "{}"};
///     }};
///     if (auto up = api.start(); !up) return up.error();
///
/// It is no web server: no files, no CORS. Who may do what is settled by the peer's address, by a
/// bearer token or by certificates; the handler is told (`authorised`).
namespace coppice::http {

class connection;
struct response;

/// Also an event: see `listener`.
struct request {
  /// GET or POST, at a listener whatever it is. A HEAD is handled as a GET, and answered without
  /// its body.
  std::string method;
  std::string path;    ///< decoded; valid UTF-8 without control characters
  std::map<std::string, std::string> query{};  ///< decoded; of a key that is there twice the first
  std::string body{};
  std::string accept{};  ///< the header of that name
  std::string peer{};  ///< address and port
  std::string certificate{};  ///< the name in the peer's, with TLS
  /// The peer may do this. In the open: it showed the right token; or there is no token, and it is
  /// on this machine. With TLS: it asks for a GET; or its certificate is that of one of the
  /// `admins`, or it showed the right token besides.
  bool authorised = false;
  /// Names in small letters. Of one that stands there several times the values are joined by ", ",
  /// or for `cookie` by "; ".
  std::map<std::string, std::string> headers{};
  std::string target{};  ///< path and query as they were sent
  bool read_only = false;  ///< it is `authorised`, but a POST would not be
  bool is_encrypted = false;  ///< it has reached this server over TLS
  using reply = response;

  /// For the quarantine: a client's retry has another port, and may have other headers.
  friend auto identifying_fields(const request& r) { return std::tie(r.method, r.target, r.body); }
};

struct response {
  unsigned status = 200;
  std::string content_type = "application/json";
  std::string body{};
  std::vector<std::pair<std::string, std::string>> headers{};  ///< besides those of every response
  /// What follows the body, without an end: see `stream`. The body should be a whole record then.
  std::shared_ptr<stream> records{};
  /// Called once, on the server's thread, when the response has been handed to the operating
  /// system, or the connection is lost while it is being sent. A listener starts a thread for
  /// these calls, and makes none if the client has left or timed out before the handler's reply.
  std::function<void()> afterwards{};
};

/// A refusal: `{"error": "what is wrong", "hint": "what to do about it"}`.
response refusal(unsigned status, std::string_view error, std::string_view hint = {});

struct limits {
  std::size_t header_bytes = std::size_t{8} * 1024;  ///< larger ones are refused: 431
  std::size_t body_bytes = std::size_t{64} * 1024;  ///< larger ones are refused: 413
  /// At the same time. One more takes the place of the connection that has been idle for longest;
  /// or, unless the server is `for_anyone`, of the one that has been slow for longest. Otherwise it
  /// is refused: 503.
  std::size_t connections = 64;
  /// From a request's first byte to its last, however slowly they drip: 408. Also from a connection
  /// to its first request, and the TLS handshake is within that.
  std::chrono::milliseconds request_deadline{10'000};
  /// Between requests.
  std::chrono::milliseconds idle{30'000};
  /// For a client to acknowledge any byte of a response or a stream that waits for it.
  std::chrono::milliseconds write_deadline{30'000};
  std::size_t stream_bytes = std::size_t{1024} * 1024;  ///< that wait for one streaming client
  /// On a stream without news something is written so often, which finds a client that is gone, and
  /// tells one that waits that the server is not: `follow` gives up after three of these.
  std::chrono::milliseconds stream_pause{20'000};
};

/// With these HTTP goes through TLS 1.3, and both sides show a certificate of one authority that
/// names a node of the cluster. Paths of PEM files.
struct certificates {
  std::string cluster;  ///< certificates name their node as `<node>.<cluster>`
  std::string ca;  ///< certificates of the authorities that are trusted
  std::string certificate;  ///< one's own
  std::string key;  ///< its private key, without a passphrase
  std::string crl{};  ///< the revoked certificates; empty: none
};

struct server_options {
  /// `host:port`; port 0 is any free one. Not a loopback address: needs a token or certificates.
  std::string address = "127.0.0.1:0";
  /// What a client has to send: `Authorization: Bearer <token>`.
  std::optional<std::string> token{};
  /// New files are taken into use by the next connection; those that cannot be used are reported
  /// once, and the ones before stay in use.
  std::optional<http::certificates> tls{};
  std::vector<std::string> admins{};  ///< whose certificates may POST
  http::limits limits{};
  /// For such a request the handler is called at once, even while it is at another one: it must not
  /// wait then, for all connections do. Null: for none.
  std::function<bool(const request&)> at_once{};
  /// Told, on the server's thread, what an operator should know of `tls`, and who was refused why;
  /// clients can make the latter happen as often as they like.
  std::function<void(const std::string&)> report{};
  /// It is the service itself, for anyone, and no node's own affairs: who asks, from which page and
  /// with which method is the handler's concern. It may listen anywhere, and nobody is
  /// `authorised`.
  bool for_anyone = false;
  /// Of a request that is answered later: after that its client is told 504.
  std::chrono::milliseconds answer_within{30'000};
  /// Called on the server's thread once for each response, including the server's own, with the
  /// status sent and the time since the request's first byte. Status 0: the client of a server
  /// `for_anyone` disconnected while its request was being handled. Status 1: the 503 of a disabled
  /// route. It must not block.
  std::function<void(unsigned status, std::chrono::steady_clock::duration took)> on_response{};
  /// With a `token`: returns its current value, on the server's thread. While it fails, no token is
  /// accepted. Null: the token never changes.
  std::function<result<std::string>()> read_token{};
  /// Called on the server's thread for a request that the server itself refuses. Only its `method`,
  /// `target`, `peer` and `certificate` are set. It must not block.
  std::function<void(const request&, const response&)> on_refused{};
  /// Likewise, when a client is refused because all connections are in use.
  std::function<void()> on_full{};
  /// PEM files for TLS 1.3 without client certificates. They require `for_anyone`, exclude `tls`,
  /// and are reloaded like its files. Failed handshakes are not passed to `report`.
  std::string tls_certificate{}, tls_key{};
  /// Called by `start`, and then on the server's thread whenever the files have been checked, with
  /// the Unix time at which the certificate in use expires. It must not block.
  std::function<void(std::int64_t)> on_certificate_expiry{};
  /// Called on the server's thread with each error response of the server's own, and returns what
  /// to send. The request has only its `method`, `accept` and `headers`, as far as they were read.
  /// With this, and without TLS, a client above `limits.connections` gets 250 ms to send its header
  /// before it is refused. It must not block.
  std::function<response(const request&, response)> adapt_refusal{};
  /// On loopback and without `tls`: a client without the token is `read_only`.
  bool allows_reading = false;
};

/// Counted since the start.
struct server_counts {
  std::uint64_t connections = 0;
  std::uint64_t requests = 0;  ///< that reached the handler
  std::uint64_t refused = 0;  ///< answered by the server itself: malformed, too large, too many
  std::uint64_t timeouts = 0;  ///< connections closed because the peer was too slow
};

/// The way back to one client, for a request that is answered later. Copied freely, used by any
/// thread, also after the server's end. The first answer counts.
class way_back {
 public:
  /// False: nobody waits any more.
  bool wanted() const noexcept;
  void operator()(response answer) const;

 private:
  friend class connection;
  friend class server;
  std::weak_ptr<connection> to_;
  std::uint64_t number_ = 0;  ///< of the request, on its connection
};

/// Two threads, started by `start`: one serves all connections, the other calls the handler, for
/// one request at a time. What the handler throws is answered with 500.
class server {
 public:
  using handler = std::function<response(const request&)>;
  /// Called by the thread that serves all connections: it must not wait.
  using later_handler = std::function<void(request, way_back)>;

  server(server_options options, handler handle);
  server(server_options options, later_handler handle);
  /// Stops.
  ~server();
  server(const server&) = delete;
  server& operator=(const server&) = delete;

  /// Listens. Once only. The error says why it cannot, or must not.
  result<void> start();
  /// The address with the port in use, once started: `127.0.0.1:38123`.
  std::string address() const;
  /// Listens no more, and closes connections that wait for nothing. Requests that have reached the
  /// handler are answered, others are refused with 503. Streams end; see `stream`.
  void refuse_more();
  /// Of requests that are answered later: all answers have been written.
  bool all_answered() const noexcept;
  /// Closes all connections and waits for the thread. Not from within the handler.
  void stop();
  server_counts counts() const;

 private:
  friend class connection;
  friend class listener;
  struct implementation;

  std::unique_ptr<implementation> impl_;
};

}  // namespace coppice::http

/// A stream whose response is never sent must become `closed`.
template <>
struct coppice::detail::unread_reply<coppice::http::response> {
  static void discard(http::response& unsent) noexcept {
    if (unsent.records) unsent.records->abandon();
  }
};
