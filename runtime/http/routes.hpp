// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/http/detail/route.hpp>
#include <coppice/runtime/http/door.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

/// A JSON API in front of actors: each route turns a request into an event, and its reply into
/// JSON. See docs/concepts/routes.md.
///
///     http::routes api{{.deadline = 2s}};
///     api.post<bid>("/auctions/{id}/bids", auctions, {.status = 201});
///     api.get<get>("/auctions/{id}", auctions);
///     api.events("/auctions/{id}/feed", bids);
///     top.add<http::door>("door", door, top.add<http::router>("api", api));
///
/// A field comes from the path, else the query, else the body. The header `Idempotency-Key` fills
/// the event's `idempotency_key`. Errors are RFC 9457 problem details.
namespace coppice::http {

struct routes_options {
  /// How long a route waits for its reply before it responds with 504. 1 ms to 24 h.
  std::chrono::milliseconds deadline{5'000};
  /// A longer body gets 413. The listener has a limit of its own.
  std::size_t body_bytes = std::size_t{1024} * 1024;
  /// A body with more levels of nesting gets 400. 1 to 100.
  std::uint32_t depth = 32;
  /// Open event streams of one router; a further one gets 503. Each takes one of the listener's
  /// `connections`, so keep this below that limit.
  std::uint32_t streams = 500;
};

struct route_options {
  unsigned status = 200;  ///< of a success: 200 to 299
  std::chrono::milliseconds deadline{0};  ///< 0: that of `routes_options`
};

/// A list of routes, to be copied into a `router`, which checks them when it starts.
///
/// With the event `http::request`, a route passes the request on, with the path's parameters added
/// to its `query`. A reply of type `http::response` is sent as it is.
class routes {
 public:
  explicit routes(routes_options options = {});
  routes(const routes& other);
  routes(routes&& other) noexcept;
  routes& operator=(const routes& other);
  routes& operator=(routes&& other) noexcept;
  ~routes();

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
  /// message ends, so that its client reconnects and reads the current state.
  template <class E>
  void events(std::string_view pattern, const ref<E>& topic) {
    detail::route& made = append("GET", pattern, topic, {});
    detail::describe_event<E>(made);
    made.key_text = &detail::key_text_of<E>;
    made.json_text = &detail::json_text_of<E>;
    made.selected_key = &detail::selected_key_of<E>;
  }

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
                        route_options options);

  routes_options options_;
  std::vector<detail::route> all_;
};

/// Serves `routes`, for a `door` or for an actor in front of it. It handles any number of requests
/// at a time. Its event streams end when it does.
class router : public actor<request> {
 public:
  /// Fails to start if a route or an option is invalid.
  explicit router(const routes& api);
  ~router();

  void on(request asked, reply_slot<response> slot);

 private:
  struct implementation;
  const std::unique_ptr<implementation> impl_;
};

}  // namespace coppice::http
