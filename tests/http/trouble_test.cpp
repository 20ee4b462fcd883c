// SPDX-License-Identifier: BSD-3-Clause
// A door and a client among others who do not keep to the rules, or are killed.
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/http/fetch.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;
using tools::peer;

namespace {

class echo : public actor<interleaved<http::request>> {
 public:
  task<http::response> on(const http::request& r) {
    auto working = pause(1ms);
    co_await working;
    co_return http::response{.body = r.path + r.body};
  }
};

struct site {
  site() {
    tree.emplace(actors, "site", [this](children& top) {
      top.intensity(1'000, 5s);
      http::listener_options at;
      at.address = "127.0.0.1:0";
      at.body_bytes = 1'000;
      at.deadline = 20s;
      at.connections = 100;
      front = top.add<http::listener>({.id = "door"}, at, top.add<echo>("echo"));
      web = top.add<http::client>("web", http::client_options{.body_bytes = 10'000});
    });
    REQUIRE(tree->wait_until_up(10s));
  }
  std::string address() { return talk.ask(front, http::get_listener_state{}, 5s).value().address; }
  std::string get(const std::string& url) {
    const auto r = talk.ask(web, http::fetch{.url = url}, 5s);
    return r ? std::to_string(r->status) + ' ' + r->body : r.error().message();
  }

  coppice::system actors;
  outside talk{actors};
  http::listener::address front;
  http::client::address web;
  std::optional<supervised_tree> tree;
};

/// Answers whoever connects with the same bytes, whatever it is asked, so many times, and hangs up
/// at the next request.
class liar {
 public:
  explicit liar(std::string answer, int times = 1) : answer_(std::move(answer)), times_(times) {
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof at;
    REQUIRE(::bind(socket_, reinterpret_cast<sockaddr*>(&at), size) == 0);
    REQUIRE(::listen(socket_, 10) == 0);
    REQUIRE(::getsockname(socket_, reinterpret_cast<sockaddr*>(&at), &size) == 0);
    url_ = "http://127.0.0.1:" + std::to_string(ntohs(at.sin_port)) + "/";
    thread_ = std::thread{[this] {
      for (int one = 0; (one = ::accept(socket_, nullptr, nullptr)) >= 0; ::close(one)) {
        char asked[1'000];
        for (int i = 0; i<times_&& ::recv(one, asked, sizeof asked, 0)> 0; ++i) {
          ++requests_;
          (void)::send(one, answer_.data(), answer_.size(), MSG_NOSIGNAL);
        }
        if (times_ > 1 && ::recv(one, asked, sizeof asked, 0) > 0) ++requests_;
      }
    }};
  }
  ~liar() {
    ::shutdown(socket_, SHUT_RDWR);
    thread_.join();
    ::close(socket_);
  }
  const std::string& url() const { return url_; }
  int requests() const { return requests_; }

 private:
  const std::string answer_;
  const int times_;
  std::atomic<int> requests_{0};
  const int socket_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::string url_;
  std::thread thread_;
};

}  // namespace

TEST_CASE("a client tells what is wrong with an answer") {
  site s;
  const std::string head = "HTTP/1.1 200 OK\r\n";
  CHECK(s.get(liar{head + "Content-Length: 2\r\n\r\nhi"}.url()) == "200 hi");
  CHECK(s.get(liar{head + "\r\nuntil the end"}.url()) == "200 until the end");
  CHECK(s.get(liar{head + "Content-Length: 10\r\n\r\nabc"}.url()).starts_with("disconnected: "));
  CHECK(s.get(liar{""}.url()).starts_with("disconnected: "));
  CHECK(s.get(liar{"SSH-2.0-OpenSSH\r\n"}.url()).starts_with("failed: the server does not speak "));
  std::string long_head = head;
  for (int i = 0; i < 300; ++i) long_head += "X: " + std::string(1'000, 'x') + "\r\n";
  CHECK(s.get(liar{long_head}.url()).starts_with("failed: the answer's header has more than "));
  CHECK(s.get(liar{head + "\r\n" + std::string(10'001, 'x')}.url())
            .starts_with("failed: the answer has more than 10000 bytes"));
  CHECK(s.get("http://" + s.address() + "/well") == "200 /well");
}

TEST_CASE("a POST that may have been handled is not sent again") {
  site s;
  const liar keeps{"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi", 2};
  const auto send = [&](const char* method) {
    return s.talk.ask(s.web, http::fetch{.method = method, .url = keeps.url(), .body = "1"}, 5s);
  };
  CHECK(send("POST"));
  CHECK(send("POST"));
  const auto lost = send("POST");  // on the same connection, which ends now
  REQUIRE_FALSE(lost);
  CHECK(lost.error().code() == errc::disconnected);
  CHECK(keeps.requests() == 3);
}

TEST_CASE("a LOCK is not sent again on a lost connection, but a PUT is") {
  for (const std::string method : {"LOCK", "PUT"}) {
    const liar keeps{"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi", 2};
    site s;  // destroyed first, which closes the connection that the server reads
    for (int i = 0; i < 3; ++i) (void)s.talk.ask(s.web, http::fetch{method, keeps.url()}, 60s);
    CHECK(keeps.requests() == (method == "PUT" ? 4 : 3));
  }
}

TEST_CASE("a client unfolds headers and ignores trailers and interim responses") {
  site s;
  const liar origin{
      "HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\nHTTP/1.1 200 OK\r\nContent-Type: a/b;\r\n c=d\r\n"
      "Transfer-Encoding: chunked\r\nX: 1\r\n Y: 2\r\n\r\n0\r\nX: 3\r\nContent-Type: e/f\r\n\r\n"};
  const auto r = s.talk.ask(s.web, http::fetch{.url = origin.url()}, 60s);
  REQUIRE(r);
  CHECK(r->content_type == "a/b; c=d");
  REQUIRE(r->headers.size() == 2);
  CHECK(r->headers[1].second == "1 Y: 2");
}

TEST_CASE("a host that hangs holds up no others") {
  site s;
  const liar hangs{"", 1'000'000};
  const std::string well = "http://" + s.address() + "/well";
  std::vector<std::thread> waiting;
  for (int i = 0; i < 50; ++i)
    waiting.emplace_back([&] { (void)s.talk.ask(s.web, http::fetch{.url = hangs.url()}, 1s); });
  for (int i = 0; i < 50; ++i) CHECK(s.get(well) == "200 /well");
  for (auto& w : waiting) w.join();
}

TEST_CASE("slow, cut and oversized requests harm nobody") {
  http::manual_server_clock time;
  site s;
  const std::string at = s.address(), url = "http://" + at + "/well";
  std::vector<peer> strangers;
  for (int i = 0; i < 90; ++i) {
    peer& p = strangers.emplace_back(at);
    if (i % 3 == 0) p.send("GET / HTTP/1.1\r\nHo");
    if (i % 3 == 1) p.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 100\r\n\r\nabc");
    if (i % 9 == 8) p.reset();
  }
  for (int i = 0; i < 20; ++i) CHECK(s.get(url) == "200 /well");
  peer slow{at};
  slow.send("POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n");
  REQUIRE(slow.received("HTTP/1.1 100 "));  // the request's deadline is set now
  peer large{at};
  large.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1001\r\n\r\n");
  CHECK(large.received("HTTP/1.1 413 "));
  time.advance(20s);
  CHECK(slow.received("HTTP/1.1 408 "));
  CHECK(s.get(url) == "200 /well");
  CHECK(s.get(url + "?tag=a&tag=b&text=a%0Ab&off=100%") == "200 /well");  // as forms send it
}

TEST_CASE("a door and a client that are killed under load leave nobody without an end") {
  site s;
  std::atomic<bool> over{false};
  std::atomic<std::uint64_t> well{0}, told{0};
  std::vector<std::thread> users;
  for (int i = 0; i < 8; ++i)
    users.emplace_back([&] {
      while (!over) {
        const auto door = s.talk.ask(s.front, http::get_listener_state{}, 5s);
        if (!door) continue;
        const auto begun = std::chrono::steady_clock::now();
        const auto r = s.talk.ask(s.web, http::fetch{.url = "http://" + door->address + "/a"}, 2s);
        CHECK(std::chrono::steady_clock::now() - begun < 4s);
        ++(r && r->body == "/a" ? well : told);
      }
    });
  for (int i = 0; i < 30; ++i) {
    std::this_thread::sleep_for(20ms);
    if (i % 2) s.talk.exit(s.front, exit_reason::killed());
    else s.talk.exit(s.web, exit_reason::killed());
  }
  const std::uint64_t answered_before = well;
  CHECK(tools::eventually([&] { return well > answered_before; }));
  over = true;
  for (auto& u : users) u.join();
  MESSAGE(well.load(), " were answered, ", told.load(), " were told why not");
  CHECK(s.get("http://" + s.address() + "/well") == "200 /well");
}
