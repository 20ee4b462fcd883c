// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/door.hpp>
#include <coppice/supervision/detail/options.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

/// The HTTP listener, which turns requests into asks. door.hpp describes its behaviour.
///
///     top.add<coppice::http::listener>({.id = "listener", .backoff = {}},
///                                      coppice::http::listener_options{.address = "0.0.0.0:80"},
///                                      greeters);
///
/// Programs of earlier releases may use these names themselves, so the headers of those releases
/// must not include this one.
namespace coppice::http {

struct listener_options {
  /// `host:port`. Port 0 selects a free port; see `get_listener_state`.
  std::string address = detail::spec_default(&door_options::address);
  /// Maximum open connections. A further one replaces an idle one, or gets 503. 1 to 60,000.
  std::size_t connections = detail::spec_default(&door_options::connections);
  /// Maximum requests in flight; the others wait on their connections. 1 to 60,000.
  std::uint32_t max_in_flight = detail::spec_default(&door_options::in_hand);
  /// A longer body is rejected with 413. Each connection may use this much memory.
  std::size_t body_bytes = detail::spec_default(&door_options::body_bytes);
  /// The time limit for receiving a request, and again for answering it. 10 ms to 24 h.
  std::chrono::milliseconds deadline = detail::spec_default(&door_options::deadline);
  /// How long a request may wait because `max_in_flight` is reached. After that it gets 503. 1 ms
  /// to 24 h; 0: until its deadline.
  std::chrono::milliseconds max_wait = detail::spec_default(&door_options::max_wait);
  /// PEM files: the certificate followed by its intermediates, and the key without a passphrase.
  /// If set, the port serves only TLS 1.3. New connections use replaced files.
  std::string tls_certificate{}, tls_key{};

  operator door_options() const {
    return {.address = address,
            .connections = connections,
            .in_hand = max_in_flight,
            .body_bytes = body_bytes,
            .deadline = deadline,
            .max_wait = max_wait,
            .tls_certificate = tls_certificate,
            .tls_key = tls_key};
  }
};

/// The actor. It is constructed from `listener_options` and a `ref<request>`.
using listener = door;

/// Asks a listener for its address and its counters.
using get_listener_state = look_at_door;
using listener_state = door_state;

}  // namespace coppice::http
