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

/// HTTP to others, as an actor that is asked: nobody's thread waits for the answer.
///
///     auto web = shop.add<coppice::http::client>("web", coppice::http::client_options{});
///     ...
///     auto asking = ask(web_, coppice::http::fetch{.url = "https://bank.example/rates"}, 10s);
///     auto answer = co_await asking;      // result<response>, of any status
///
/// The ask's deadline is that of the whole exchange. Errors:
/// - `unreachable`: nobody could be connected with; nothing was sent.
/// - `disconnected`, `timeout`: the request was sent, or a part of it, and has no answer.
/// - `denied`: `public_only`, and the name leads to no public address.
/// - `invalid`: the request itself; the text says what to change.
/// - `failed`: the answer is larger than `body_bytes`, or a redirect cannot be followed.
/// - `overloaded`: 10,000 requests wait already.
namespace coppice::http {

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

struct client_options {
  /// Connections at a time, and kept for further requests; others wait for one of them.
  /// 1 to 10,000.
  std::uint32_t connections = 256;
  /// The same to one host and port.
  std::uint32_t per_host = 16;
  /// How many redirects of a GET, HEAD or POST are followed, at most 30. With 0 the redirect is the
  /// response. 301, 302 and 303 turn a POST into a GET. Credentials and custom headers are not sent
  /// to another origin.
  std::uint32_t redirects = 0;
  /// A larger answer is none. At least 1.
  std::size_t body_bytes = std::size_t{1024} * 1024;
  /// For URLs that come from outside: only addresses of the public Internet are connected with,
  /// whatever name has led there, and no proxy is asked. So nobody reaches what is open to this
  /// machine or its network only.
  bool public_only = false;
  /// A file with the certificates that are trusted, instead of the system's.
  std::string ca{};
};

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
