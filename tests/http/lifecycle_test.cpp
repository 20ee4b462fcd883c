// SPDX-License-Identifier: BSD-3-Clause
// When a listener closes connections and streams: at its limits, in a drain and at its stop.
#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/metrics.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/cluster/drain_board_private.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

using stream_ptr = std::shared_ptr<http::stream>;

struct held_count {
  int requests = 0;
};
/// Answers the held requests with this stream, and replies with their number.
struct answer_held {
  stream_ptr records;
  using reply = held_count;
};
struct count_held {
  using reply = held_count;
};

class holding_site : public actor<http::request, answer_held, count_held> {
 public:
  void on(const http::request& r, reply_slot<http::response> slot) {
    if (r.path == "/held") return held_.push_back(std::move(slot));
    slot.answer(http::response{.body = std::string(r.path == "/large" ? 2'000'000 : 0, 'x') + "."});
  }
  held_count on(const answer_held& a) {
    for (auto& slot : held_) slot.answer(http::response{.body = "first\n", .records = a.records});
    return {static_cast<int>(std::exchange(held_, {}).size())};
  }
  held_count on(const count_held&) const { return {static_cast<int>(held_.size())}; }

 private:
  std::vector<reply_slot<http::response>> held_;
};

struct closing_site {
  explicit closing_site(http::listener_options options = {}, bool has_router = false) {
    options.address = "127.0.0.1:0";
    tree.emplace(home, "site", [&](children& top) {
      pages = top.add<holding_site>("pages");
      http::routes api{{.deadline = options.deadline}};
      api.get<http::request>("/held", pages);
      api.socket<count_held>("/socket", pages);
      const ref<http::request> router = top.add<http::router>("api", api), plain = pages;
      // Temporary, so that no restart follows `begin_stop`.
      listener = top.add<http::listener>(
          {.id = "listener", .restart = restart::temporary, .shutdown = 600s}, options,
          has_router ? router : plain);
    });
    tree->wait_until_up(60s).value();
    address = outside{home}.ask(listener, http::get_listener_state{}, 60s).value().address;
  }

  tools::peer send(const std::string& text) const {
    tools::peer client{address};
    client.send(text);
    return client;
  }
  static std::string get(const std::string& path, const std::string& more = "") {
    return "GET " + path + " HTTP/1.1\r\nHost: x\r\n" + more + "\r\n";
  }
  tools::peer served() const {
    tools::peer client = send(get("/"));
    REQUIRE(client.received("\r\n\r\n."));
    client.forget();
    return client;
  }
  tools::peer held(const std::string& text = get("/held")) {
    tools::peer client = send(text);
    REQUIRE(tools::eventually(
        [&] { return outside{home}.ask(pages, count_held{}, 60s)->requests == 1; }));
    return client;
  }
  void answer(stream_ptr records) {
    REQUIRE(outside{home}.ask(pages, answer_held{std::move(records)}, 60s)->requests == 1);
  }
  tools::peer streaming(stream_ptr records, const std::string& text = get("/held")) {
    tools::peer client = held(text);
    answer(std::move(records));
    REQUIRE(client.received("first\n"));
    return client;
  }
  detail::cell& listener_cell() const { return *detail_ref::get(listener); }
  void begin_stop() const {
    listener_cell().stop(exit_reason::shutdown(), listener_cell().deadline_in(600'000));
    REQUIRE(tools::eventually([&] { return !tools::peer{address}.connected(); }));
  }
  bool counts(const char* name, int expected) {
    return metrics::value(home, name, {{"door", "/site/listener"}}) == expected;
  }

  http::manual_server_clock time;
  coppice::system home;
  std::optional<supervised_tree> tree;
  holding_site::address pages;
  http::listener::address listener;
  std::string address;
};

bool says(tools::peer& client, const char* status, const char* header) {
  return client.received("\r\n\r\n") && client.text().starts_with(status) &&
         client.text().find(header) != std::string::npos;
}

}  // namespace

TEST_CASE_FIXTURE(closing_site, "a stopping listener serves each recent client once more") {
  tools::peer used = served(), fresh{address}, silent = served();
  tools::peer uploading = send("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\nab");
  begin_stop();
  for (tools::peer* client : {&used, &fresh}) {
    client->send(get("/"));
    CHECK(says(*client, "HTTP/1.1 200", "Connection: close"));
    client->close();
  }
  time.advance(2s);
  uploading.send("cd");
  CHECK(says(uploading, "HTTP/1.1 200", "Connection: close"));
  time.advance(2s);
  CHECK(silent.ended());
  CHECK(silent.text().empty());
}

TEST_CASE_FIXTURE(closing_site, "during a drain, each response closes its connection") {
  for (const bool is_draining : {true, false}) {
    tools::peer client = served();
    detail::drain_board& drains = detail::drain_board::of(listener_cell().home());
    drains.set_draining(true);
    drains.set_draining(is_draining);
    client.send(get("/"));
    CHECK(says(client, "HTTP/1.1 200", "Connection: close") == is_draining);
    drains.set_draining(false);
  }
}

TEST_CASE("a full listener replaces only a connection that has been idle for a second") {
  closing_site site{{.connections = 1}};
  tools::peer first = site.served(), refused = site.send(site.get("/"));
  CHECK(says(refused, "HTTP/1.1 503", "Retry-After"));
  CHECK(tools::eventually([&] {
    site.time.advance(2s);
    tools::peer next = site.send(site.get("/"));
    return says(next, "HTTP/1.1 200", "");
  }));
  CHECK(first.ended());
}

TEST_CASE("an idle connection outlasts the ten minutes of a load balancer, or its own option") {
  const auto timeout = http::listener_options{}.idle_timeout;
  CHECK(timeout > 600s);
  closing_site site{{.idle_timeout = 2 * timeout}};
  tools::peer client = site.served();
  site.time.advance(timeout + 1s);
  client.receive(200ms);  // several ticks
  client.send(site.get("/"));
  CHECK(says(client, "HTTP/1.1 200", ""));
  CHECK(tools::eventually([&] {
    site.time.advance(timeout);
    client.receive(10ms);
    return !client.send("\r\n");
  }));
}

TEST_CASE("a client that stops reading is reset and counted, at its timeout or for a newcomer") {
  closing_site site{{.connections = 1, .stall_timeout = 24h}};
  tools::peer stalled = site.send(site.get("/large"));
  REQUIRE(stalled.received("xxx"));
  bool has_newcomers = false;
  SUBCASE("at its timeout") {}
  SUBCASE("for a newcomer") { has_newcomers = true; }
  CHECK(tools::eventually([&] {
    site.time.advance(has_newcomers ? 1s : 1h);
    if (has_newcomers) site.send(site.get("/")).received("\r\n\r\n");
    return site.counts("coppice_http_stalled_closes_total", 1);
  }));
  CHECK(stalled.ended());
  CHECK(stalled.was_reset());
}

TEST_CASE("a stream is closed wherever its response is dropped") {
  for (const bool has_router : {false, true})
    for (const bool leaves : {false, true}) {
      closing_site site{{.deadline = leaves ? 60s : 2s}, has_router};
      tools::peer client = site.held();
      if (leaves) client.close();
      else REQUIRE(says(client, "HTTP/1.1 504", ""));
      client.close();
      REQUIRE(
          tools::eventually([&] { return site.counts("coppice_http_abandoned_total", leaves); }));
      const auto records = std::make_shared<http::stream>();
      site.answer(records);
      CHECK(tools::eventually([&] { return records->closed(); }));
      CHECK_FALSE(records->push("1"));
      if (!leaves) continue;
      tools::peer again = site.streaming(records);  // a program may offer it to the next client
      CHECK(tools::eventually([&] { return records->push("second"); }));
      CHECK(again.received("second"));
    }
}

TEST_CASE_FIXTURE(closing_site, "a stop leaves a stream visibly incomplete, unless it has events") {
  const auto lines = std::make_shared<http::stream>(), old = std::make_shared<http::stream>();
  const auto events = std::make_shared<http::stream>(http::stream_format::event_stream);
  tools::peer exporting = streaming(lines), listening = streaming(events);
  tools::peer without_chunks = streaming(old, "GET /held HTTP/1.0\r\n\r\n");
  lines->push("last");
  old->push(std::string(900'000, 'x') + "last");
  begin_stop();
  CHECK(exporting.ended());
  CHECK(exporting.text().ends_with("last\n\r\n"));
  CHECK(listening.ended());
  CHECK(listening.text().ends_with("0\r\n\r\n"));
  CHECK(without_chunks.received("last\n"));
  time.advance(2s);
  CHECK(without_chunks.ended());
  CHECK(without_chunks.was_reset());
}

TEST_CASE_FIXTURE(closing_site, "a stream is cut off once no producer can reach it") {
  auto records = std::make_shared<http::stream>();
  tools::peer client = streaming(records);
  const auto passes_time_until = [&](const auto& holds) {
    return tools::eventually([&] {
      time.advance(20s);
      client.receive(10ms);
      return holds();
    });
  };
  CHECK(passes_time_until([&] { return tools::count_of(client.text(), "1\r\n\n\r\n") >= 3; }));
  REQUIRE(records->push("last"));
  records.reset();
  CHECK(passes_time_until([&] { return !client.send(" "); }));
  CHECK(client.text().find("last") != std::string::npos);
  CHECK_FALSE(client.text().ends_with("0\r\n\r\n"));
}

TEST_CASE_FIXTURE(closing_site, "a stream that has dropped a record ends as incomplete") {
  for (const bool allows_gaps : {false, true}) {
    const auto records = std::make_shared<http::stream>();
    if (allows_gaps) records->allow_gaps();
    std::size_t taken = 0;
    while (records->push(std::string(100'000, 'x'))) ++taken;
    CHECK(taken == 52);  // 5 MiB, although it has no connection yet
    records->end();
    tools::peer client = streaming(records);
    CHECK(client.ended());
    CHECK(client.text().ends_with("0\r\n\r\n") == allows_gaps);
  }
}

TEST_CASE("a stream holds 4 MiB beyond its own capacity or the listener's, whichever is larger") {
  constexpr std::size_t mib = std::size_t{1} << 20;
  for (const auto& [own, of_listener] : {std::pair{mib, 8 * mib}, {8 * mib, mib}}) {
    closing_site site{{.stream_bytes = of_listener}};
    const auto records = std::make_shared<http::stream>(http::stream_format::json_lines, own);
    tools::peer client = site.streaming(records);
    client.limit_receive_buffer();
    std::size_t taken = 0;
    while (taken < 20 && records->push(std::string(mib - 1'000, 'x'))) ++taken;
    CHECK(taken == 12);
  }
}

TEST_CASE("a client that leaves is noticed, also long after its request and behind further input") {
  closing_site site;
  tools::peer client = site.held();
  client.receive(200ms);  // several ticks
  SUBCASE("it closes") {
    client.close();
    CHECK(tools::eventually([&] { return site.counts("coppice_http_abandoned_total", 1); }));
    site.answer(nullptr);
  }
  SUBCASE("it sends its next request") {
    client.send(site.get("/", "Connection: close\r\n"));
    client.receive(200ms);
    site.answer(nullptr);
    CHECK(client.ended());
    CHECK(tools::count_of(client.text(), "200 OK") == 2);
  }
}

TEST_CASE("each Connection line counts") {
  const closing_site plain;
  tools::peer closing = plain.send(plain.get("/", "Connection: x\r\nConnection: close\r\n"));
  CHECK(says(closing, "HTTP/1.1 200", "Connection: close"));
  const closing_site routed{{}, true};
  tools::peer upgrading = routed.send(
      routed.get("/socket",
                 "Connection: keep-alive\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                 "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n"));
  CHECK(says(upgrading, "HTTP/1.1 101", ""));
}
