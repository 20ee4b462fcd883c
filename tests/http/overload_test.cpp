// SPDX-License-Identifier: BSD-3-Clause
// Overload behind a real HTTP listener.
#include <coppice/actors/metrics.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/runtime/http/slot_queue_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct visit_page {
  std::string page;
  static constexpr auto key = &visit_page::page;
  using reply = done;
};

struct site_state {
  std::atomic<bool> is_blocked{false};  ///< handlers do not return
  std::atomic<int> forwarded{0}, started{0};
  std::atomic<int> waited{0};  ///< requests that have held a slot until they ran or timed out
};

class slow_page : public actor<visit_page> {
 public:
  explicit slow_page(site_state* state) : state_(*state) {}
  task<done> on(const visit_page&) {
    ++state_.started;
    do {
      auto working = pause(20ms);
      co_await working;
    } while (state_.is_blocked);
    co_return done{};
  }

 private:
  site_state& state_;
};

class page_router : public actor<interleaved<http::request>> {
 public:
  page_router(site_state* state, ref<visit_page> pages, std::chrono::milliseconds timeout)
      : state_(*state), pages_(std::move(pages)), timeout_(timeout) {}
  task<result<http::response>> on(const http::request& r) {
    ++state_.forwarded;
    auto visiting = ask(pages_, visit_page{r.path}, r.path == "/hot" ? timeout_ : 10s);
    auto visited = co_await visiting;
    state_.waited += visited || visited.error().code() != errc::overloaded;
    if (!visited) co_return visited.error();
    co_return http::response{};
  }

 private:
  site_state& state_;
  const ref<visit_page> pages_;
  const std::chrono::milliseconds timeout_;
};

struct overloaded_site : site_state {
  /// `timeout` applies to the page `/hot`.
  overloaded_site(http::listener_options options, const group_options& pages,
                  std::chrono::milliseconds timeout = 30s) {
    options.address = "127.0.0.1:0";
    site_state* const state = this;
    tree.emplace(actors, "site", [=, this](children& top) {
      const auto router =
          top.add<page_router>("router", state, top.keyed<slow_page>(pages, state), timeout);
      listener = top.add<http::listener>("door", options, router);
    });
    if (tree->wait_until_up(10s)) address = look().address;
  }
  ~overloaded_site() { is_blocked = false; }

  http::listener_state look() {
    return talk.ask(listener, http::get_listener_state{}, 10s).value();
  }
  tools::peer get(const std::string& path) const {
    tools::peer client{address};
    REQUIRE(client.send("GET " + path + " HTTP/1.1\r\nHost: test\r\n\r\n"));
    return client;
  }

  coppice::system actors;
  outside talk{actors};
  http::listener::address listener;
  std::string address;
  std::optional<supervised_tree> tree;
};

/// Waits for the response. Empty: there was none.
std::string status_of(tools::peer& client) {
  return client.received("\r\n\r\n") ? client.text().substr(9, 3) : std::string{};
}

/// Lets a second pass once the client's request waits for a slot, unless it is shed at once.
void wait_a_second(overloaded_site& site, tools::peer& client, http::manual_server_clock& time) {
  REQUIRE(tools::eventually([&] { return site.look().waiting == 1 || client.receive(1ms); }));
  time.advance(1s);
}

}  // namespace

TEST_CASE("a request that has waited for max_wait gets 503 with Retry-After, and is not executed") {
  SUBCASE("for its key's actor") {
    site_state state;
    state.is_blocked = true;
    testing::executor run;
    ref<http::request> router;
    const supervised_tree tree{
        run.system(), "site", [&](children& top) {
          http::routes api;
          api.get<visit_page>("/{page}",
                              top.keyed<slow_page>({.id = "pages", .max_wait = 200ms}, &state));
          router = top.add<http::router>("router", api);
        }};
    run.advance(1ms);
    const http::request hot{"GET", "/hot"};
    CHECK_FALSE(run.ask(router, hot, 10ms));  // its handler keeps the actor busy

    const std::pair<std::string, std::string> retry_after{"Retry-After", "1"};
    for (int i = 0; i < 3; ++i) {
      const http::response refused = run.ask(router, hot, 10s).value();
      CHECK(refused.status == 503);
      CHECK(std::ranges::count(refused.headers, retry_after) == 1);
    }
    state.is_blocked = false;
    run.advance(1s);
    CHECK(run.ask(router, hot, 10s).value().status == 200);
    CHECK(state.started == 2);
  }
  SUBCASE("for a slot of the listener") {
    http::manual_server_clock time;
    overloaded_site site{{.max_in_flight = 1, .max_wait = 500ms}, {.id = "pages"}};
    site.is_blocked = true;
    tools::peer first = site.get("/hot");
    REQUIRE(tools::eventually_equals([&] { return site.started.load(); }, 1));

    for (int i = 0; i < 3; ++i) {
      tools::peer refused = site.get("/hot");
      wait_a_second(site, refused, time);
      CHECK(status_of(refused) == "503");
      CHECK(refused.text().find("\r\nRetry-After: 1\r\n") != std::string::npos);
    }
    site.is_blocked = false;
    CHECK(status_of(first) == "200");
    tools::peer later = site.get("/hot");
    CHECK(status_of(later) == "200");
    CHECK(site.started == 2);
  }
}

TEST_CASE("a listener with an invalid max_wait does not start, and says what to choose") {
  for (const std::chrono::milliseconds max_wait : {-1ms, 86'400'001ms}) {
    overloaded_site site{{.max_wait = max_wait}, {.id = "pages"}};
    REQUIRE(tools::eventually([&site] { return site.tree->ended().has_value(); }));
    const std::string why = site.tree->ended()->text();
    CHECK_MESSAGE(why.find("max_wait is " + std::to_string(max_wait.count()) +
                           " ms: choose 1 ms to 86400000 ms") != std::string::npos,
                  why);
  }
}

TEST_CASE("an overloaded key leaves slots of the listener to other keys") {
  constexpr int slots = 20, burst = 3 * slots;
  overloaded_site site{{.max_in_flight = slots}, {.id = "pages"}, 200ms};
  // Without shedding, a request behind a burst gets a slot only after `burst - slots` requests of
  // the burst have run or timed out. The first bursts cause the misses that start the shedding.
  const auto is_served_past_burst = [&site] {
    const int forwarded = site.forwarded, waited = site.waited;
    std::vector<tools::peer> hot;
    hot.reserve(burst);
    for (int i = 0; i < burst; ++i) hot.push_back(site.get("/hot"));
    REQUIRE(tools::eventually([&] {
      const int passed = site.forwarded - forwarded;
      return passed + site.look().waiting >= burst;
    }));
    tools::peer other = site.get("/other");
    CHECK(status_of(other) == "200");
    const int waited_for = site.waited - waited;
    int refused = 0;
    for (tools::peer& client : hot) refused += status_of(client) == "503";
    return waited_for < slots && refused >= burst - slots;
  };
  bool is_served = false;
  for (int round = 0; round < 50 && !is_served; ++round) is_served = is_served_past_burst();
  CHECK(is_served);
}

TEST_CASE("a listener whose requests time out after waiting for a slot sheds them by default") {
  overloaded_site site{{.max_in_flight = 1, .deadline = 200ms}, {.id = "pages"}};
  std::deque<tools::peer> clients;
  int sent = 0;
  // Each request has a key of its own, so it waits nowhere but in the listener.
  const auto is_shed = [&] {
    clients.push_back(site.get("/" + std::to_string(++sent)));
    if (clients.size() > 400) clients.pop_front();
    return clients.back().receive(4ms) && status_of(clients.back()) == "503";
  };
  CHECK(tools::eventually(is_shed, {.interval = 0ms}));
  CHECK(metrics::value(site.actors, "coppice_shed_total",
                       {{"group", "/site/door"}, {"priority", "normal"}}) > 0);
}

TEST_CASE("a path with over a quarter of the slots lets others pass, and keeps that quarter") {
  http::slot_queue<int> queue{8};
  for (int i = 0; i < 10; ++i) queue.add(1, i);
  for (int i = 0; i < 8; ++i) CHECK(queue.start() == i);
  CHECK(queue.ahead_of(1) == 2);
  CHECK(queue.ahead_of(2) == 0);
  for (std::uint16_t other = 100; other < 120; ++other) queue.add(other, other);
  for (const int expected : {100, 101, 102, 103, 104, 105, 8, 9}) {
    queue.finish(1);
    CHECK(queue.start() == expected);
  }
}

TEST_CASE("a waiting request is freed when its client leaves") {
  overloaded_site site{{.max_in_flight = 1, .deadline = 1h}, {.id = "pages"}, 1h};
  site.is_blocked = true;
  std::deque<tools::peer> clients;
  for (int i = 0; i < 6; ++i) clients.push_back(site.get("/hot"));
  REQUIRE(tools::eventually_equals([&] { return site.look().waiting; }, 5));
  clients.clear();
  CHECK(tools::eventually_equals([&] { return site.look().waiting; }, 0));
}

TEST_CASE("requests for one path do not keep all connections from other clients") {
  overloaded_site site{
      {.connections = 12, .max_in_flight = 4, .deadline = 1h}, {.id = "pages"}, 1h};
  site.is_blocked = true;
  std::deque<tools::peer> clients;
  for (int i = 0; i < 12; ++i) clients.push_back(site.get("/hot"));
  REQUIRE(tools::eventually_equals([&] { return site.look().waiting; }, 8));
  const tools::peer refused{site.address};
  CHECK(tools::eventually_equals([&] { return site.look().waiting; }, 4));
}

TEST_CASE("a browser's event stream that is shed is told to reconnect") {
  http::manual_server_clock time;
  overloaded_site site{{.max_in_flight = 1, .max_wait = 500ms}, {.id = "pages"}};
  site.is_blocked = true;
  const tools::peer first = site.get("/hot");
  REQUIRE(tools::eventually_equals([&] { return site.started.load(); }, 1));
  tools::peer browser{site.address};
  REQUIRE(browser.send("GET /feed HTTP/1.1\r\nHost: test\r\nAccept: text/event-stream\r\n\r\n"));
  wait_a_second(site, browser, time);
  CHECK(status_of(browser) == "200");
  CHECK(browser.received("\nretry: 3000\n\n"));
}

TEST_CASE("a route's request expires with the listener's deadline") {
  site_state state;
  state.is_blocked = true;
  testing::executor run;
  http::routes api;
  api.get<visit_page>("/{page}", run.system().spawn<slow_page>({.id = "page"}, &state));
  const auto router = run.system().spawn<http::router>({.id = "router"}, api);
  for (int i = 0; i < 2; ++i) CHECK_FALSE(run.ask(router, http::request{"GET", "/a"}, 100ms));
  run.advance(10ms);
  state.is_blocked = false;
  run.advance(1s);
  CHECK(state.started == 1);
}
