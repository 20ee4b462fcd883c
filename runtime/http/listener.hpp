// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// The HTTP listener under its standard names. Programs of earlier releases may use these names
/// themselves, so the headers of those releases must not include this one.

#include <coppice/runtime/http/door.hpp>
#include <coppice/supervision/detail/options.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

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

  operator door_options() const {
    return {.address = address,
            .connections = connections,
            .in_hand = max_in_flight,
            .body_bytes = body_bytes,
            .deadline = deadline,
            .max_wait = max_wait,
            .tls_certificate = tls_certificate,
            .tls_key = tls_key,
            .idle_timeout = idle_timeout,
            .stall_timeout = stall_timeout,
            .stream_bytes = stream_bytes};
  }
};

/// An actor that listens for HTTP requests, and asks a `ref<request>` for each response.
///
///     top.add<coppice::http::listener>({.id = "listener", .backoff = {}},
///                                      coppice::http::listener_options{.address = "0.0.0.0:80"},
///                                      greeters);
///
/// The class `door` describes its statuses, and how it stops.
using listener = door;

/// Asks a listener for its address and its counters.
using get_listener_state = look_at_door;
/// The reply to `get_listener_state`: the address in use, and the counters.
using listener_state = door_state;

}  // namespace coppice::http
