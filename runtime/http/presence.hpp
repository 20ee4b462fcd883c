// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/reminder.hpp>

#include <coppice/actors/failure_kind.hpp>
#include <coppice/actors/priority.hpp>
#include <map>
#include <tuple>

namespace coppice::http {

/// The event that tells a durable actor of a new WebSocket for its key. It comes before the
/// socket's first frame, and an error refuses the socket.
///
/// The actor lists both `connected` and `disconnected`, and the route says `{.presence = true}`.
/// See docs/concepts/sockets.md.
///
///     done on(const http::connected&) {
///       change().online = true;
///       return {};
///     }
///     done on(const http::disconnected& sockets) {
///       change().online = sockets.open > 0;
///       return {};
///     }
struct connected {
  static constexpr std::string_view name = "coppice_http.connected";
  static constexpr auto priority = coppice::priority::critical;
  std::string id;  ///< the actor's key
  std::string socket;  ///< unique
  std::map<std::string, std::string> fields{};  ///< of the caller and the path
  std::uint32_t open = 0;  ///< the key's sockets, with this one
  std::chrono::milliseconds timeout{60'000};  ///< the routes' `presence_timeout`
  static constexpr auto key = &connected::id;
  using reply = done;

  /// For the quarantine. A client that reconnects has another `socket`.
  friend auto identifying_fields(const connected& c) { return std::tie(c.id, c.fields); }
};

/// The event that tells a durable actor that a WebSocket for its key has closed. It follows each
/// accepted `connected` once, also if the socket's node was killed.
struct disconnected {
  static constexpr std::string_view name = "coppice_http.disconnected";
  std::string id, socket;
  std::map<std::string, std::string> fields{};  ///< of the caller and the path
  std::uint32_t open = 0;  ///< the key's other sockets
  static constexpr auto key = &disconnected::id;
  using reply = done;

  friend auto identifying_fields(const disconnected& d) { return std::tie(d.id, d.fields); }
};

}  // namespace coppice::http

namespace coppice::detail {

/// Each socket is a periodic reminder, which outlasts failures, for its `disconnected`, which the
/// router postpones by repeating `connected`.
struct presence_lease {
  template <class T, class E>
  task<result<done>> run(T& object, E event) const {
    constexpr bool is_opening = std::same_as<E, http::connected>;
    const std::string name = socket_lease_prefix + event.socket;
    result<done> outcome = done{};
    if (coppice::has_reminder(object, name) != is_opening) {
      const std::size_t before = count_socket_leases(durable_turns::persister_of(object));
      if (is_opening && before >= max_socket_leases)
        co_return coppice::fail(failure_kind::conflict,
                                "this key already has 1000 sockets: retry when one has closed");
      event.open = static_cast<std::uint32_t>(is_opening ? before + 1 : before - 1);
      if constexpr (is_task<decltype(object.on(event))>) {
        // The handler's changes and the lease must commit together.
        durable_turns::persister_of(object).forbid_save();
        auto own = object.on(event);
        auto returned = co_await own;
        outcome = std::move(returned);
      } else {
        outcome = object.on(event);
      }
    }
    if (!outcome) co_return outcome;
    if constexpr (is_opening)
      coppice::remind_every(object, name, event.timeout,
                            http::disconnected{event.id, event.socket, event.fields});
    else coppice::cancel_reminder(object, name);
    co_return outcome;
  }
};

template <>
struct handler_wrapper<http::connected> {
  static constexpr presence_lease one{};
  template <class T>
  static constexpr bool may_fail = returns_errors<T, http::connected>;
};
template <>
struct handler_wrapper<http::disconnected> {
  static constexpr presence_lease one{};
  template <class T>
  static constexpr bool may_fail = returns_errors<T, http::disconnected>;
};

}  // namespace coppice::detail
