// SPDX-License-Identifier: BSD-3-Clause
// Origins and CORS: the policy, and the responses that a listener sends without its router.
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/origin_policy_private.hpp>
#include <coppice/runtime/http/origin_registry_private.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <deque>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

const std::string allowed = "https://app.example", foreign = "https://other.example";
const std::string asks_to_put = "Access-Control-Request-Method: PUT\r\n";
const std::string wants_events = "Accept: text/event-stream\r\n";

/// Never answers a request for `/hang`.
class pages : public actor<http::request> {
 public:
  void on(const http::request& r, reply_slot<http::response> slot) {
    if (r.path == "/hang") return held_.push_back(std::move(slot));
    http::response page;
    if (r.path == "/font") page.headers = {{"access-control-allow-origin", "*"}};
    slot.answer(std::move(page));
  }

 private:
  std::vector<reply_slot<http::response>> held_;
};

class front : public actor<interleaved<http::request>> {
 public:
  explicit front(ref<http::request> router) : router_(std::move(router)) {}
  task<result<http::response>> on(const http::request& r) {
    if (r.path == "/private") co_return fail(failure_kind::unauthenticated, "a secret");
    auto asking = ask(router_, r, 1h);
    auto answer = co_await asking;
    co_return answer;
  }

 private:
  ref<http::request> router_;
};

enum class handler { router, replicas, front_actor, other_router };

struct cors_site {
  explicit cors_site(http::listener_options options, handler kind = handler::router) {
    options.address = "127.0.0.1:0";
    tree.emplace(actors, "site", [this, options, kind](children& top) {
      http::routes api{{.deadline = 1h}};
      api.allow_origin(allowed);
      const auto all = top.add<pages>("pages");
      api.get<http::request>("/{page}", all, {.is_public = true});
      api.group([](const http::request&) -> result<void> {
           return fail(failure_kind::unauthenticated, "no token is valid");
         })
          .put<http::request>("/{page}", all);
      ref<http::request> to;
      if (kind == handler::replicas)
        to = top.replicas<http::router>({.id = "api", .replicas = 2}, api);
      else to = top.add<http::router>("api", api);
      if (kind == handler::front_actor) to = top.add<front>({.id = "front", .shutdown = 10ms}, to);
      if (kind == handler::other_router) to = top.add<http::router>("ap", http::routes{});
      listener = top.add<http::listener>("listener", options, to);
    });
    REQUIRE(tree->wait_until_up(10s));
  }
  http::listener_state state() {
    return talk.ask(listener, http::get_listener_state{}, 10s).value();
  }

  /// The whole response. `start` is the method and the path.
  std::string exchange(const std::string& start, const std::string& origin,
                       const std::string& headers = "") {
    tools::peer client{state().address};
    client.send(start + " HTTP/1.1\r\nHost: api.example\r\nConnection: close\r\n" + headers +
                (origin.empty() ? "" : "Origin: " + origin + "\r\n") + "\r\n");
    REQUIRE(client.ended());
    return client.text();
  }
  /// The status, followed by " shared" if a page of that origin can read the response.
  std::string outcome(const std::string& start, const std::string& origin,
                      const std::string& headers = "") {
    const std::string text = exchange(start, origin, headers);
    return text.substr(9, 3) +
           (tools::count_of(text, "Access-Control-Allow-Origin: " + origin) == 1 ? " shared" : "");
  }
  /// The outcome of a request that finds no slot, and is shed at once or within a second.
  std::string outcome_after_wait(const std::string& start, const std::string& origin,
                                 const std::string& headers = "") {
    auto answer = std::async(std::launch::async, [&] { return outcome(start, origin, headers); });
    REQUIRE(tools::eventually(
        [&] { return state().waiting == 1 || answer.wait_for(0s) == std::future_status::ready; }));
    time.advance(1s);
    return answer.get();
  }
  /// Takes one connection and one slot.
  void occupy() {
    occupant.connect(state().address);
    occupant.send("GET /hang HTTP/1.1\r\nHost: api.example\r\n\r\n");
    REQUIRE(tools::eventually_equals([this] { return state().in_flight; }, 1));
  }

  http::manual_server_clock time;
  coppice::system actors;
  outside talk{actors};
  ref<http::get_listener_state> listener;
  std::optional<supervised_tree> tree;
  tools::peer occupant;
};

http::request sent_from(const char* origin, const char* host) {
  return {.method = "POST", .path = "/", .headers = {{"origin", origin}, {"host", host}}};
}

}  // namespace

TEST_CASE("an origin with its scheme's default port equals the one without a port") {
  const http::origin_policy policy{{"https://listed:443"}};
  CHECK(policy.trusts(sent_from("https://a", "A:443")));
  CHECK(policy.trusts(sent_from("https://a:443", "a")));
  CHECK(policy.trusts(sent_from("http://[::1]", "[::1]:80")));
  CHECK(policy.trusts(sent_from("https://listed", "a")));
  for (const char* const other : {"https://a:8443", "http://a", "https://a:80", "null",
                                  "http://listed", "https://b, https://a"})
    CHECK_FALSE(policy.trusts(sent_from(other, "a:443")));
}

TEST_CASE("over TLS, a page from plain HTTP on the same host is foreign") {
  const http::origin_policy policy;
  http::request asked = sent_from("http://a", "a");
  CHECK(policy.trusts(asked));
  SUBCASE("the listener's TLS, whatever the client claims") {
    asked.is_encrypted = true;
    asked.headers["x-forwarded-proto"] = "http";
  }
  SUBCASE("a proxy's TLS") { asked.headers["x-forwarded-proto"] = "https"; }
  CHECK_FALSE(policy.trusts(asked));
  asked.headers["origin"] = "https://a";
  CHECK(policy.trusts(asked));
}

TEST_CASE("a hidden origin is trusted only if the browser says that it is the service's own") {
  const auto trusts = [](const char* origin, const char* site) {
    http::request asked = sent_from(origin, "a");
    asked.headers["sec-fetch-site"] = site;
    return http::origin_policy{}.trusts(asked);
  };
  CHECK(trusts("null", "same-origin"));
  for (const char* const site : {"same-site", "cross-site", "none", ""})
    CHECK_FALSE(trusts("null", site));
  CHECK_FALSE(trusts("https://b", "same-origin"));
}

TEST_CASE("a stopped router's origins are kept until there are many routers") {
  detail::origin_registry registry;
  const auto running = std::make_shared<http::origin_policy>(std::vector{allowed});
  registry.publish("/running", running);
  registry.publish("/stopped", std::make_shared<http::origin_policy>(*running));
  CHECK(registry.find("/stopped").is_router);
  for (int i = 0; i < 256; ++i)
    registry.publish('/' + std::to_string(i), std::make_shared<http::origin_policy>());
  CHECK_FALSE(registry.find("/stopped").is_router);
  CHECK(registry.find("/running").is_router);
}

TEST_CASE("with an allowed origin, every response varies by Origin") {
  cors_site site{{}};
  for (const std::string& origin : {allowed, foreign, std::string{}})
    for (const char* const start : {"GET /page", "GET /no/page", "GET /%zz"})
      CHECK(tools::count_of(site.exchange(start, origin), "Vary: Origin") == 1);
}

TEST_CASE("a handler's own Access-Control-Allow-Origin is not repeated") {
  CHECK(cors_site{{}}.outcome("GET /font", allowed) == "200");
}

TEST_CASE(
    "only an allowed origin can read the listener's own errors, and its preflight is not shed") {
  for (const handler kind : {handler::router, handler::replicas, handler::front_actor}) {
    CAPTURE(kind);
    cors_site site{{.max_in_flight = 1, .body_bytes = 10, .max_wait = 500ms}, kind};
    CHECK(site.outcome("PUT /page", allowed, "Content-Length: 11\r\n") == "413 shared");
    CHECK(site.outcome("PUT /page", foreign, "Content-Length: 11\r\n") == "413");
    site.occupy();
    CHECK(site.outcome_after_wait("GET /page", allowed) == "503 shared");
    CHECK(site.outcome_after_wait("GET /page", foreign) == "503");
    CHECK(site.outcome_after_wait("OPTIONS /page", foreign, asks_to_put) == "503");
    for (int i = 0; i < 40; ++i)  // more than may be in flight
      CHECK(site.outcome("OPTIONS /page", allowed, asks_to_put) == "204 shared");
  }
}

TEST_CASE("a listener shares nothing on behalf of another router, or of a handler's failure") {
  CHECK(cors_site{{}, handler::other_router}.outcome("GET /%zz", allowed) == "400");
  CHECK(cors_site{{}, handler::front_actor}.outcome("GET /private", allowed) == "401");
}

TEST_CASE("at the listener's deadline, a page reads the 504, and an event stream reconnects") {
  // The server's clock is stopped, so only the ask of the hanging handler can time out.
  cors_site site{{.deadline = 500ms}, handler::front_actor};
  CHECK(site.outcome("GET /hang", allowed) == "504 shared");
  CHECK(site.exchange("GET /hang", "", wants_events).ends_with("\nretry: 3000\n\n"));
}

TEST_CASE("at the connection limit, a page reads the 503, and an event stream reconnects") {
  for (const handler kind : {handler::router, handler::replicas, handler::front_actor}) {
    CAPTURE(kind);
    cors_site site{{.connections = 1}, kind};
    site.occupy();
    CHECK(site.outcome("PUT /page", allowed, "Content-Length: 5\r\n") == "503 shared");
    CHECK(site.outcome("GET /page", allowed, wants_events) == "200 shared");
    CHECK(site.outcome("OPTIONS /page", foreign, asks_to_put) == "503");
    // The listener cannot know whether an actor in front of the router would grant it.
    CHECK(site.outcome("OPTIONS /page", allowed, asks_to_put) ==
          (kind == handler::front_actor ? "503 shared" : "204 shared"));
    CHECK(site.state().counted.requests == 1);
    CHECK(site.state().counted.refused == 4);
  }
}

TEST_CASE("silent clients above the connection limit are refused 64 at a time") {
  cors_site site{{.connections = 1}};
  site.occupy();
  const std::string address = site.state().address;
  const auto begin = http::server_clock::now();
  std::deque<tools::peer> silent;
  for (int i = 0; i < 2 * 64 + 1; ++i) silent.emplace_back(address);
  for (tools::peer& client : silent) {
    REQUIRE(tools::eventually([&] {
      if (client.receive(60ms)) return true;
      site.time.advance(50ms);
      return false;
    }));
    CHECK(client.received("too many connections"));
  }
  CHECK(http::server_clock::now() - begin >= 3 * 250ms);
  site.occupant.close();
  CHECK(tools::eventually([&] { return site.outcome("GET /page", "") == "200"; }));
}

TEST_CASE("a 401 names a realm, and reports a token that was refused") {
  cors_site site{{}, handler::front_actor};
  const std::string challenge = R"(WWW-Authenticate: Bearer realm="coppice")";
  const std::string invalid = challenge + R"(, error="invalid_token")";
  for (const std::string start : {"PUT /page", "GET /private"}) {
    CHECK(tools::count_of(site.exchange(start, ""), challenge + "\r\n") == 1);
    CHECK(tools::count_of(site.exchange(start, "", "Authorization: Bearer x\r\n"), invalid) == 1);
    CHECK(tools::count_of(site.exchange(start + "?access_token=x", ""), invalid) == 1);
  }
}
