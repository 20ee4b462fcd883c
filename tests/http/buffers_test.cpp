// SPDX-License-Identifier: BSD-3-Clause
// What stalled clients of a listener hold counts towards the node's memory limit.
#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/metrics.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/base/buffer_budget_private.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t large_bytes = 900'000;

struct get_text {
  std::uint32_t size = 0;
  using reply = std::string;
};

class text_source : public actor<get_text, http::request> {
 public:
  explicit text_source(std::shared_ptr<http::stream> records) : records_(std::move(records)) {}
  std::string on(const get_text& g) { return std::string(g.size, 'x') + "end"; }
  http::response on(const http::request&) { return {.records = records_}; }

 private:
  std::shared_ptr<http::stream> records_;
};

struct limited_site {
  limited_site() {
    ref<http::get_listener_state> listener;
    tree.emplace(home, "site", [&](children& top) {
      const auto texts = top.add<text_source>("texts", records);
      http::routes api{{.deadline = 60s}};
      api.get<get_text>("/text/{size}", texts);
      api.post<get_text>("/text", texts);
      api.get<http::request>("/stream", texts);
      api.socket<get_text>("/socket", texts);
      listener = top.add<http::listener>("listener", http::listener_options{"127.0.0.1:0"},
                                         top.add<http::router>("api", api));
    });
    tree->wait_until_up(60s).value();
    address = outside{home}.ask(listener, http::get_listener_state{}, 60s).value().address;
    budget = detail::buffer_budget::of(detail_ref::get(listener)->home());
  }

  /// A full node leaves a sixteenth of its limit to buffers.
  void allow(std::size_t bytes) const { budget->on_reading(16 * bytes, 32 * bytes + (1 << 30)); }
  bool has_reset(int clients) {
    return tools::eventually([&] {
      return metrics::value(home, "coppice_http_low_memory_closes_total",
                            {{"door", "/site/listener"}}) == clients;
    });
  }
  tools::peer get(const std::string& path, const std::string& headers = "") const {
    tools::peer client{address};
    client.send("GET " + path + " HTTP/1.1\r\nHost: x\r\n" + headers + "\r\n");
    REQUIRE(client.received("\r\n\r\n"));
    return client;
  }
  tools::peer open_socket() const {
    return get("/socket",
               "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
               "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n");
  }

  http::manual_server_clock time;  // so that no deadline closes a connection
  const std::shared_ptr<http::stream> records = std::make_shared<http::stream>();
  coppice::system home;
  std::optional<supervised_tree> tree;
  std::string address;
  std::shared_ptr<detail::buffer_budget> budget;
};

/// A text frame with a mask of zeros. The payload has below 126 or above 65,535 bytes.
std::string text_frame(const std::string& payload) {
  const bool is_short = payload.size() < 126;
  std::string head{'\x81', static_cast<char>(is_short ? 0x80 | payload.size() : 0xff)};
  for (int shift = 56; !is_short && shift >= 0; shift -= 8)
    head += static_cast<char>(payload.size() >> shift);
  return head + std::string(4, '\0') + payload;
}

}  // namespace

TEST_CASE_FIXTURE(limited_site, "a client's buffer counts until it catches up, or is reset") {
  const std::string large = std::to_string(large_bytes);
  const std::string padded = std::string(large_bytes - 10, ' ') + R"({"size":1})";
  std::string input;
  bool is_socket = false, is_unfinished = false;
  SUBCASE("an unread response") { input = "GET /text/" + large + " HTTP/1.1\r\nHost: x\r\n\r\n"; }
  SUBCASE("an unfinished body") {
    input = "POST /text HTTP/1.1\r\nHost: x\r\nContent-Length: " + large + "\r\n\r\n" + padded;
    is_unfinished = true;
  }
  SUBCASE("an unread frame") {
    input = text_frame(R"({"size":)" + large + '}');
    is_socket = true;
  }
  SUBCASE("an unfinished frame") {
    input = text_frame(padded);
    is_socket = is_unfinished = true;
  }
  tools::peer idle = open_socket(), client = is_socket ? open_socket() : tools::peer{address};
  client.limit_receive_buffer();
  const auto stall = [&] {
    client.send(input.substr(0, input.size() - (is_unfinished ? 1 : 0)));
    REQUIRE(tools::eventually([&] { return budget->held_bytes() > large_bytes - 10'000; }));
  };
  const auto holds_little = [&] { return budget->held_bytes() < 50'000; };

  stall();
  if (is_unfinished) client.send("}");
  CHECK(client.received("end\""));
  CHECK(tools::eventually(holds_little));

  stall();
  allow(large_bytes / 2);
  REQUIRE(has_reset(1));
  CHECK(client.ended());
  CHECK(client.was_reset());
  CHECK(tools::eventually(holds_little));
  idle.send(text_frame(R"({"size":50000})"));
  CHECK(idle.received("end\""));
}

TEST_CASE_FIXTURE(limited_site, "unread responses cannot hide in the kernel's buffers") {
  const std::string path = "/text/" + std::to_string(large_bytes);
  std::vector<tools::peer> stalled;
  stalled.push_back(get(path));
  REQUIRE(get("/text/1").received("end\""));
  REQUIRE(budget->held_bytes() > large_bytes / 2);
  allow(budget->held_bytes() * 5 / 2);
  while (stalled.size() < 5) stalled.push_back(get(path));
  CHECK(stalled.back().text().starts_with("HTTP/1.1 503"));
  tools::peer executed{address};
  executed.send("POST /text?size=" + std::to_string(large_bytes) + " HTTP/1.1\r\nHost: x\r\n\r\n");
  CHECK(executed.received("HTTP/1.1 500"));
  CHECK(has_reset(0));  // those before it may be reading
  CHECK(tools::eventually([&] {
    time.advance(1s);
    return get(path).text().starts_with("HTTP/1.1 200");
  }));
  CHECK(has_reset(1));
}

TEST_CASE_FIXTURE(limited_site, "a stream counts only the records that are not written yet") {
  allow(200'000);
  tools::peer client = get("/stream");
  const std::string record = std::string(10'000, 'x') + "end";
  for (int i = 0; i < 100; ++i) {
    client.forget();
    REQUIRE(records->push(record));
    REQUIRE(client.received("end"));
  }
  records->push(std::string(300'000, 'x'));
  CHECK(has_reset(1));
  CHECK(records->closed());
}

TEST_CASE_FIXTURE(limited_site, "records count while they wait behind a stalled write") {
  tools::peer client = get("/stream");
  records->push(std::string(large_bytes, 'x'));
  REQUIRE(client.received("xxx"));
  allow(budget->held_bytes() + 50'000);
  records->push(std::string(10'000, 'x'));
  CHECK_FALSE(records->closed());
  records->push(std::string(60'000, 'x'));
  CHECK(has_reset(1));
  CHECK(records->closed());
}
