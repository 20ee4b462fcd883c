// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// The HTTP listener.

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/http/http.hpp>
#include <coppice/supervision/options.hpp>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

namespace coppice::detail {
class admission_control;
class metric_series;
struct request_traits;
}  // namespace coppice::detail

namespace coppice::http {

/// The address and the limits of an HTTP `listener`.
struct listener_options {
  /// `host:port`. Port 0 selects a free port; see `get_listener_state`.
  std::string address = "127.0.0.1:8080";
  /// Maximum open connections. A further one replaces an idle one, or gets 503. 1 to 60,000.
  std::size_t connections = 1'000;
  /// Maximum requests in flight; the others wait on their connections. 1 to 60,000.
  std::uint32_t max_in_flight = 256;
  /// A longer body is rejected with 413. Each connection may use this much memory.
  std::size_t body_bytes = std::size_t{1024} * 1024;
  /// The time limit for receiving a request, and again for answering it. 10 ms to 24 h.
  std::chrono::milliseconds deadline = std::chrono::seconds{30};
  /// How long a request may wait because `max_in_flight` is reached. After that it gets 503. 1 ms
  /// to 24 h; 0: until its deadline.
  std::chrono::milliseconds max_wait{0};
  /// PEM files: the certificate followed by its intermediates, and the key without a passphrase.
  /// If set, the port serves only TLS 1.3. New connections use replaced files.
  std::string tls_certificate{}, tls_key{};
  /// How long a connection stays open between requests. It must exceed the idle time of a proxy in
  /// front of the listener. 10 ms to 24 h.
  std::chrono::milliseconds idle_timeout{620'000};
  /// Resets a client that has acknowledged none of its waiting output for this long. 10 ms to 24 h.
  std::chrono::milliseconds stall_timeout{240'000};
  /// How far the client of a stream or WebSocket may fall behind, in addition to 4 MiB. Up to 4
  /// GiB.
  std::size_t stream_bytes = std::size_t{1024} * 1024;
};

/// An HTTP listener's address and counters.
struct listener_state {
  std::string address;  ///< with the port in use
  server_counts counted;
  std::uint32_t in_flight = 0, waiting = 0;  ///< requests
};
/// Asks an HTTP listener for its address and counters.
struct get_listener_state {
  static constexpr auto priority = detail::never_shed;
  using reply = listener_state;
};

/// An internal event that a connection sends to its listener when requests have arrived.
struct requests_arrived {};

/// An HTTP listener that turns requests into asks: any actor that handles `http::request` can
/// serve as a web service.
///
///     class greeter : public coppice::actor<coppice::http::request> {
///      public:
///       coppice::http::response on(const coppice::http::request& r) {
///         return {.content_type = "text/plain", .body = "good day, " + r.path};
///       }
///     };
///     ...
///     const auto greeters = top.replicas<greeter>({.id = "greeters", .replicas = 4});
///     top.add<coppice::http::listener>({.id = "listener", .backoff = {}},
///                                      coppice::http::listener_options{}, greeters);
///
/// Errors map to statuses: `failed` to 400 with the handler's message, or by its `failure_kind` to
/// 404, 409, 403 or 401; a request that was not executed and can be repeated, including `later`,
/// to 503 with `Retry-After: 1`; an invalid value in the request to 400 or 422; a timeout to 504;
/// most others to 500 with a number that is logged with the cause. docs/concepts/http.md has the
/// exact rules.
///
/// On stop, the listener accepts no new connections, and answers each client's next request with
/// `Connection: close`. It exits when its clients are quiet and all requests are answered, or when
/// its `shutdown` time expires. A rolling restart behind a proxy therefore loses no request.
///
/// It serves HTTP/1.1, optionally over TLS. Use a reverse proxy for static files and the other
/// needs of a public site.
class listener : public actor<get_listener_state, requests_arrived> {
 public:
  /// Starts listening. If that fails, the actor's start fails with the reason.
  listener(const listener_options& options, ref<request> to);
  ~listener();

  listener_state on(const get_listener_state&);
  void on(const requests_arrived&);
  task<> stopping(const exit_reason& why);

 private:
  struct arrival;
  class handler_origins;
  struct request_inbox;
  struct wait_queue;

  void serve();
  void take_arrivals();
  void drop_overdue();
  void admit(arrival a);
  void review_waiting(bool is_stricter);
  bool start(arrival a);
  void forward_preflight(arrival a);
  void note_late_timeout();
  void shed(const arrival& a);
  void respond(arrival& a, result<response> outcome);
  void answered(const way_back& to, response with);
  response refuse(const error& why, const detail::request_traits& asked);

  const listener_options options_;
  const ref<request> to_;
  const std::unique_ptr<const handler_origins> origins_;
  const std::shared_ptr<request_inbox> request_inbox_;
  const std::unique_ptr<wait_queue> waiting_requests_;
  const std::unique_ptr<detail::admission_control> admission_;
  detail::tick wake_at_ = 0;  ///< for the first waiting request
  detail::tick next_review_ = 0;
  detail::tick crowded_until_ = 0;  ///< clients were lately refused for lack of connections
  std::optional<detail::tick> timing_out_since_;  ///< see `note_late_timeout`
  std::uint32_t in_flight_ = 0;
  std::uint32_t preflights_ = 0;  ///< in flight without a slot
  std::array<detail::metric_series*, 5> answers_{};  ///< by the first digit of the status
  std::unique_ptr<server> server_;
};

}  // namespace coppice::http

namespace coppice::detail {
dispatch_result dispatch_to_listener(void* object, node* x, cell& here);
template <>
inline constexpr dispatch_function dispatch_of<http::listener> = &dispatch_to_listener;
}  // namespace coppice::detail
