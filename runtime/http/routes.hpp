// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/http/detail/route_check.hpp>
#include <coppice/runtime/http/detail/route_feed.hpp>
#include <coppice/runtime/http/listener.hpp>

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace coppice::detail {
/// From a router's connections, feeds and timer to the router.
struct client_notice {
  using runtime_only = void;
  static constexpr auto priority = never_shed;
  enum class kind : std::uint8_t { timer, frame, closed, appended };
  kind what = kind::timer;
  std::uint64_t client = 0;
  std::string text{};
};

/// Programs name it `http::routes::group_options`.
struct route_group_options {
  /// The check verifies a signature of the body, so the query and the headers set no field. The
  /// path's parameters and the check's caller still do. Only for POST, PUT and PATCH.
  bool signed_body = false;
  /// The query may set fields of a request that has a body. Otherwise that request gets 400,
  /// because the check may have verified only the body.
  bool query_fields = false;
};

/// What `http::routes` and its groups have declared.
struct route_list {
  std::vector<route> all{};
  route_authentication authentication{};  ///< of the routes outside groups
  std::vector<std::string> origins{};
  bool has_groups = false;
};
}  // namespace coppice::detail

namespace coppice::http {

/// The options that apply to all routes of one `routes`.
struct routes_options {
  /// How long a route waits for its reply before it responds with 504. 1 ms to 24 h.
  std::chrono::milliseconds deadline{5'000};
  /// A longer body gets 413. The listener has a limit of its own.
  std::size_t body_bytes = std::size_t{1024} * 1024;
  /// A body with more levels of nesting gets 400. 1 to 100.
  std::uint32_t depth = 32;
  /// Open event streams and sockets of one router; a further one gets 503. Each takes one of the
  /// listener's `connections`, so keep this below that limit.
  std::uint32_t streams = 500;
  /// A socket that is silent for this long is pinged, and closed after as long again. 100 ms to 24
  /// h.
  std::chrono::milliseconds ping_interval{20'000};
  /// The longest that an actor waits for `disconnected` from a node that has died. 1 s to 24 h.
  std::chrono::milliseconds presence_timeout{60'000};
  /// Streams and sockets end after this long, so their clients authenticate again. 0: never.
  std::chrono::milliseconds max_lifetime{0};
};

/// The options of one route.
struct route_options {
  unsigned status = 200;  ///< of a success: 200 to 299
  std::chrono::milliseconds deadline{0};  ///< 0: that of `routes_options`
  bool is_public = false;  ///< it needs no authentication
  /// The caller's fields that its target does not have, separated by spaces.
  std::string_view lacks_caller_fields{};
  bool ignore_unknown_fields = false;  ///< in bodies and frames, at any depth
  bool presence = false;  ///< of a socket: see presence.hpp
  bool with_state = false;  ///< of a route to an index: it returns each key's state too
};

class route_group;

/// A list of routes, which form a JSON API in front of actors. Each route turns a request into an
/// event, and its reply into JSON. A `router` copies the list, and checks it when it starts. See
/// docs/concepts/routes.md.
///
///     http::routes api{{.deadline = 2s}};
///     api.post<bid>("/auctions/{id}/bids", auctions, {.status = 201});
///     api.get<get>("/auctions/{id}", auctions);
///     api.events("/auctions/{id}/feed", bids);
///     const auto router = top.add<http::router>("api", api);
///     top.add<http::listener>("listener", http::listener_options{}, router);
///
/// A field comes from the path, else the query, else the body. The header `Idempotency-Key` fills
/// the event's `idempotency_key`. Errors are RFC 9457 problem details.
///
/// With the event `http::request`, a route passes the request on, with the path's parameters added
/// to its `query`. A reply of type `http::response` is sent as it is.
class routes {
 public:
  /// The options of a group of routes; see `group`.
  using group_options = detail::route_group_options;

  explicit routes(routes_options options = {});
  routes(const routes& other);
  routes(routes&& other) noexcept;
  routes& operator=(const routes& other);
  routes& operator=(routes&& other) noexcept;
  ~routes();

  /// Adds a route that turns a GET request into the event `E`, and asks `to`. `post`, `put` and
  /// `patch` do the same for their methods.
  template <class E, class... Es>
  void get(std::string_view pattern, const ref<Es...>& to, route_options options = {}) {
    add<E>("GET", pattern, to, options);
  }
  template <class E, class... Es>
  void post(std::string_view pattern, const ref<Es...>& to, route_options options = {}) {
    add<E>("POST", pattern, to, options);
  }
  template <class E, class... Es>
  void put(std::string_view pattern, const ref<Es...>& to, route_options options = {}) {
    add<E>("PUT", pattern, to, options);
  }
  template <class E, class... Es>
  void patch(std::string_view pattern, const ref<Es...>& to, route_options options = {}) {
    add<E>("PATCH", pattern, to, options);
  }
  /// The method DELETE.
  template <class E, class... Es>
  void remove(std::string_view pattern, const ref<Es...>& to, route_options options = {}) {
    add<E>("DELETE", pattern, to, options);
  }

  /// Serves pages of an index's keys. The parameters are its leading fields, `FIELD.from` and
  /// `FIELD.to` for the next one, `after` and `limit`.
  void get(std::string_view pattern, const detail::index_address& of, route_options options = {});
  /// The same for the number of keys.
  void count(std::string_view pattern, const detail::index_address& of, route_options options = {});

  /// Streams a topic's messages as server-sent events: those of one key if the pattern has the
  /// event's key as its parameter, or else all. Nothing is stored. A stream that may have missed a
  /// message ends, so that its client reconnects and reads the current state. A channel can take
  /// the place of the topic.
  template <class E>
  void events(std::string_view pattern, const ref<E>& topic, route_options options = {}) {
    append("GET", pattern, {}, options, detail::route::kind::events).feed = detail::feed_of(topic);
  }
  /// Streams one key's journal. Each entry has an id, after which a client can resume on any node.
  template <class Request, class Event>
  void events(std::string_view pattern, const detail::journal_address<Request, Event>& reader,
              route_options options = {}) {
    append("GET", pattern, {}, options, detail::route::kind::events).feed = detail::feed_of(reader);
  }
  /// Serves pages of a journal. The parameters are the key's fields, and those of `journal_range`.
  /// Keep the result of `children::journal_reader` in an `auto` variable, to pass it here.
  template <class Request, class Event>
  void get(std::string_view pattern, const detail::journal_address<Request, Event>& reader,
           route_options options = {}) {
    detail::describe_reader(append("GET", pattern, reader, options), reader);
  }

  /// A WebSocket whose text frames become the event `E`. See docs/concepts/sockets.md.
  template <class E, class... Es>
  void socket(std::string_view pattern, const ref<Es...>& to, route_options options = {}) {
    add<E>("GET", pattern, to, options);
    list().all.back().is = detail::route::kind::socket;
    list().all.back().key.parts_in = &detail::key_parts_in<E>;
  }
  /// The same, and it follows a topic, a channel or a journal's reader, as `events` does.
  template <class E, class... Es, std::convertible_to<ref<>> Source>
  void socket(std::string_view pattern, const ref<Es...>& to, const Source& out,
              route_options options = {}) {
    socket<E>(pattern, to, options);
    list().all.back().feed = detail::feed_of(out);
  }

  /// Requires a caller for every route that is neither public nor in a group. The fields of the
  /// struct `Caller` override those of the same names in each request and frame. They are strings,
  /// integers, enums or bools. `check` must not block.
  template <class Caller>
  void authenticate(std::function<result<Caller>(const request&)> check) {
    list().authentication = detail::check_by_function<Caller>(std::move(check));
  }
  /// The same with an actor, for `struct E { http::request request; using reply = Caller; };`.
  template <class Caller, class E>
  void authenticate(const ref<E>& checker) {
    list().authentication = detail::check_by_actor<Caller>(checker);
  }

  /// Begins a group of routes that use `check` instead of the one given to `authenticate`. It
  /// returns a `result<Caller>`, or without `Caller` a `result<void>`, and must not block.
  ///
  ///     auto staff = api.group<employee>(check_staff);
  ///     staff.put<open_flight>("/flights/{flight}", flights);
  ///     api.group(check_signature, {.signed_body = true}).post<webhook>("/webhook", bookings);
  ///
  /// Without `Caller`, a request whose query or `Idempotency-Key` contradicts its body gets 400.
  /// Once there is a group, the router fails to start if a route has no check and is not public.
  template <class Caller = void, std::invocable<const request&> Check>
  [[nodiscard]] route_group group(Check check, group_options options = {});
  /// The same with an actor, as for `authenticate`. Without `Caller`, the reply of `E` is `done`.
  template <class Caller = void, class E>
  [[nodiscard]] route_group group(const ref<E>& checker, group_options options = {});

  /// Lets the pages of an origin, such as `https://app.example.com`, use all routes (CORS).
  void allow_origin(std::string origin);
  /// While the mode is on, the earlier route with this method and pattern responds with 503. Open
  /// streams and sockets stay open. Throws `bad_result` if there is no such route. `method` is in
  /// capitals, and is `GET` for streams and sockets. `pattern` is spelt as in the route.
  void disable_in(const detail::mode_flag& degraded, std::string_view method,
                  std::string_view pattern);
  /// Serves an OpenAPI 3.0 description of the other routes.
  void describe(std::string_view pattern, route_options options = {});

 private:
  friend class router;

  template <class E, class... Es>
  void add(const char* method, std::string_view pattern, const ref<Es...>& to,
           route_options options) {
    detail::check_accepts<ref<Es...>, E>();
    static_assert(detail::request_event<E>,
                  "coppice: a route responds with the event's reply: give the event a `using reply "
                  "= ...;`, such as coppice::done");
    [[maybe_unused]] detail::route& made = append(method, pattern, to, options);
    if constexpr (detail::request_event<E> && !std::is_same_v<E, request>) {
      detail::describe_event<E>(made);
      made.forward = &detail::forward_as_event<E>;
    }
  }
  detail::route& append(const char* method, std::string_view pattern, const ref<>& to,
                        route_options options, detail::route::kind is = {});

  route_group add_group(detail::route_authentication check, group_options options);
  /// Its own list, or in a group that of the group's `routes`.
  detail::route_list& list();

  routes_options options_;
  std::shared_ptr<detail::route_list> own_;  ///< null until its first use, and in a group
  // In a group:
  std::weak_ptr<detail::route_list> parent_;
  std::shared_ptr<const detail::route_authentication> check_;
};

/// A group of routes with a common authentication check. It adds them to the `routes` that made
/// it. Its copies are the same group, and the routes remain when it is destroyed.
///
/// A group follows its `routes` through a move, and adds nothing to copies of them. Its members
/// throw `bad_result` once those `routes` have been destroyed or assigned to.
class route_group : private routes {
 public:
  route_group(const route_group& other) = default;
  route_group& operator=(const route_group& other) = default;

  using routes::events, routes::socket, routes::describe, routes::disable_in;
  using routes::get, routes::post, routes::put, routes::patch, routes::remove, routes::count;

 private:
  friend class routes;
  explicit route_group(routes_options options) : routes(options) {}
};

template <class Caller, std::invocable<const request&> Check>
route_group routes::group(Check check, group_options options) {
  static_assert(!std::is_void_v<Caller> ||
                    std::is_same_v<std::invoke_result_t<Check&, const request&>, result<void>>,
                "coppice: name the caller that the check returns, as in group<employee>(check), or "
                "let the check return result<void>");
  return add_group(detail::check_by_function<Caller>(std::move(check)), options);
}

template <class Caller, class E>
route_group routes::group(const ref<E>& checker, group_options options) {
  static_assert(
      std::is_same_v<typename E::reply, std::conditional_t<std::is_void_v<Caller>, done, Caller>>,
      "coppice: name the caller that the actor replies with, as in group<employee>(checker), or "
      "let it reply with coppice::done");
  return add_group(detail::check_by_actor<Caller>(checker), options);
}

/// The actor that serves `routes`, for an `http::listener` or for an actor in front of it. It
/// handles any number of requests at a time. Its streams and sockets end when it does.
class router : public actor<request, detail::client_notice> {
 public:
  /// Fails to start if a route or an option is invalid.
  explicit router(const routes& api);
  ~router();

  void on(request asked, reply_slot<response> slot);
  void on(const detail::client_notice& notice);
  task<> stopping(const exit_reason& why);

 private:
  struct implementation;
  const std::unique_ptr<implementation> impl_;
};

}  // namespace coppice::http

namespace coppice::detail {
dispatch_result dispatch_to_router(void* object, node* x, cell& here);
template <>
inline constexpr dispatch_function dispatch_of<http::router> = &dispatch_to_router;
}  // namespace coppice::detail
