// SPDX-License-Identifier: BSD-3-Clause
// HTTP at both ends of a service: `http::listener` and `http::client`, one asking the other.
#include <coppice/actors/metrics.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/http/fetch.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

class greeter : public actor<http::request> {
 public:
  http::response on(const http::request& r) {
    return {.content_type = "text/plain", .body = "good day, " + r.path.substr(1) + "\n"};
  }
};

/// Asks for a page of that door.
class visitor : public actor<http::get_listener_state> {
 public:
  visitor(ref<http::get_listener_state> door, ref<http::fetch> web)
      : door_(std::move(door)), web_(std::move(web)) {}

  task<result<http::listener_state>> on(const http::get_listener_state&) {
    auto looking = ask(door_, http::get_listener_state{}, 10s);
    auto there = co_await looking;
    if (!there) co_return there.error();
    const std::string url = "http://" + there->address + "/eve";
    auto asking = ask(web_, http::fetch{.url = url, .headers = {{"Accept", "text/plain"}}}, 10s);
    auto answer = co_await asking;
    if (!answer) co_return answer.error();
    if (answer->status != 200) co_return fail("it answers " + std::to_string(answer->status));
    there->address = answer->body;
    co_return there;
  }

 private:
  ref<http::get_listener_state> door_;
  ref<http::fetch> web_;
};

/// Does what the path says.
class site : public actor<interleaved<http::request>> {
 public:
  explicit site(std::atomic<int>* most) : most_(most) {}

  task<result<http::response>> on(const http::request& r) {
    *most_ = std::max(most_->load(), ++inside_);
    if (r.path == "/slow") {
      auto working = pause(100ms);
      co_await working;
    }
    if (r.path == "/hang") {
      auto working = pause(1h);  // longer than whoever waits for it
      co_await working;
    }
    --inside_;
    if (r.path == "/fail") co_return fail("no such page");
    if (r.path == "/later") co_return retry_later("it is night");
    if (r.path == "/crash") throw std::runtime_error("secret");
    if (r.path == "/away")
      co_return http::response{.status = 302, .headers = {{"Location", "/here"}}};
    if (r.path == "/none")
      co_return http::response{
          .status = 204, .body = "x", .headers = {{"Cache-Control", "max-age=60"}}};
    if (r.path == "/long") co_return http::response{.body = std::string(5'000, 'x')};
    if (r.path == "/split")
      co_return http::response{.headers = {{"X-Name", "eve\r\nSet-Cookie: a=b"}}};
    std::string text = r.method + ' ' + r.path;
    for (const char* name : {"x-a", "content-type", "host"})
      if (const auto h = r.headers.find(name); h != r.headers.end())
        text += std::string{" "} + name + '=' + h->second.substr(0, 9);
    if (!r.body.empty()) text += " body=" + r.body;
    if (r.authorised) text += " AUTHORISED";
    co_return http::response{.content_type = "text/plain", .body = text};
  }

 private:
  std::atomic<int>* most_;
  int inside_ = 0;
};

struct service {
  explicit service(http::listener_options at = {}, const http::client_options& how = {}) {
    at.address = "127.0.0.1:0";
    tree.emplace(actors, "site", [&, at](children& top) {
      top.intensity(100, 5s);
      front = top.add<http::listener>("door", at,
                                      top.add<site>({.id = "pages", .shutdown = 10ms}, &most));
      web = top.add<http::client>("web", how);
    });
    REQUIRE(tree->wait_until_up(10s));
    address = talk.ask(front, http::get_listener_state{}, 5s)->address;
  }
  std::string url(const std::string& path) const { return "http://" + address + path; }
  result<http::response> get(http::fetch f, std::chrono::milliseconds deadline = 5s) {
    return talk.ask(web, std::move(f), deadline);
  }
  std::string say(http::fetch f) {
    const auto r = get(std::move(f));
    return r ? std::to_string(r->status) + ' ' + r->body : r.error().message();
  }
  std::string page(const std::string& path) { return say(http::fetch{.url = url(path)}); }

  std::atomic<int> most{0};
  coppice::system actors;
  outside talk{actors};
  http::listener::address front;
  http::client::address web;
  std::string address;
  std::optional<supervised_tree> tree;
};

}  // namespace

TEST_CASE("a page is an actor, and who reads it is another") {
  coppice::system actors;
  outside talk{actors};
  ref<http::get_listener_state> eve;
  supervised_tree tree{
      actors, "site", [&eve](children& top) {
        const auto greeters = top.replicas<greeter>({.id = "greeters", .replicas = 4});
        const auto listener =
            top.add<http::listener>({.id = "listener", .backoff = {}},
                                    http::listener_options{.address = "127.0.0.1:0"}, greeters);
        const auto web = top.add<http::client>("web", http::client_options{.per_host = 8});
        eve = top.add<visitor>("eve", listener, web);
      }};
  REQUIRE(tree.wait_until_up(10s));
  const auto read = talk.ask(eve, http::get_listener_state{}, 10s);
  REQUIRE(read);
  CHECK(read->address == "good day, eve\n");
  CHECK(metrics::value(actors, "coppice_door_answers_total",
                       {{"door", "/site/listener"}, {"status", "2xx"}}) == 1);
}

TEST_CASE("a request goes through a door to an actor, and its answer back") {
  service s;
  CHECK(s.page("/a") == "200 GET /a host=127.0.0.1");
  CHECK(s.say({.method = "PUT",
               .url = s.url("/b"),
               .headers = {{"X-A", "1"}, {"x-a", "2"}, {"Content-Type", "text/csv"}},
               .body = "1,2"}) ==
        "200 PUT /b x-a=1, 2 content-type=text/csv host=127.0.0.1 body=1,2");
  CHECK(s.say({.method = "DELETE", .url = s.url("/c")}) == "200 DELETE /c host=127.0.0.1");
  CHECK(s.say({.method = "HEAD", .url = s.url("/c")}) == "200 ");
  const auto r = s.get({.url = s.url("/a")});
  REQUIRE(r);
  CHECK(r->content_type == "text/plain");
}

TEST_CASE("a door answers many requests at a time") {
  service s{{.max_in_flight = 8}};
  std::vector<std::future<std::string>> asked;
  for (int i = 0; i < 16; ++i)
    asked.push_back(std::async(std::launch::async, [&] { return s.page("/slow"); }));
  for (auto& a : asked) CHECK(a.get() == "200 GET /slow host=127.0.0.1");
  CHECK(s.most > 1);
  CHECK(s.most <= 8);
}

TEST_CASE("errors have their statuses, and strangers learn nothing of what is inside") {
  http::manual_server_clock time;
  service s{{.deadline = 1h}};
  CHECK(s.page("/fail") == "400 {\"error\":\"no such page\"}\n");
  const auto later = s.get({.url = s.url("/later")});
  REQUIRE(later);
  CHECK(later->status == 503);
  bool told = false;
  for (const auto& [name, value] : later->headers)
    told = told || (name == "retry-after" && value == "1");
  CHECK(told);
  auto hanging = std::async(std::launch::async, [&] { return s.page("/hang"); });
  REQUIRE(tools::eventually_equals(
      [&] { return s.talk.ask(s.front, http::get_listener_state{}, 5s).value().in_flight; }, 1));
  time.advance(1h);
  CHECK(hanging.get().starts_with("504 "));
  const std::string crashed = s.page("/crash");
  CHECK(crashed.starts_with("500 "));
  CHECK(crashed.find("secret") == std::string::npos);
}

TEST_CASE("a line break in a header's value begins no other header") {
  service s;
  const auto r = s.get({.url = s.url("/split")});
  REQUIRE(r);
  for (const auto& [name, value] : r->headers) {
    CHECK(name != "set-cookie");
    if (name == "x-name") CHECK(value == "eve  Set-Cookie: a=b");
  }
  CHECK(s.say({.url = s.url("/a"), .headers = {{"X-A", "1\r\nX-B: 2"}}})
            .starts_with("invalid: the header X-A has a line break"));
}

TEST_CASE("an answer that was fetched elsewhere can be handed on") {
  class gateway : public actor<interleaved<http::request>> {
   public:
    gateway(ref<http::fetch> web, std::string url) : web_(std::move(web)), url_(std::move(url)) {}
    task<result<http::response>> on(const http::request& r) {
      auto asking = ask(web_, http::fetch{.url = url_ + r.path}, 5s);
      auto answer = co_await asking;
      co_return answer;
    }

   private:
    ref<http::fetch> web_;
    std::string url_;
  };
  service behind;
  http::listener::address front;
  supervised_tree tree{behind.actors, "gate", [&](children& top) {
                         const auto web = top.add<http::client>("web");
                         front = top.add<http::listener>(
                             "door", http::listener_options{.address = "127.0.0.1:0"},
                             top.add<gateway>("gateway", web, behind.url("")));
                       }};
  REQUIRE(tree.wait_until_up(10s));
  const std::string at = behind.talk.ask(front, http::get_listener_state{}, 5s)->address;
  const auto r = behind.get({.url = "http://" + at + "/long"});
  REQUIRE(r);
  CHECK(r->body.size() == 5'000);
  int lengths = 0;
  for (const auto& [name, value] : r->headers) lengths += name == "content-length";
  CHECK(lengths == 1);
  const auto none = behind.get({.url = "http://" + at + "/none"});
  REQUIRE(none);
  CHECK(none->status == 204);
  for (const auto& [name, value] : none->headers) {
    CHECK(name != "content-length");
    if (name == "cache-control") CHECK(value == "max-age=60");
  }
}

TEST_CASE("a client refuses what cannot be sent, and says what to change") {
  service s;
  CHECK(s.say({.url = "file:///etc/passwd"}).find("begins neither with http://") !=
        std::string::npos);
  CHECK(s.say({.method = "GET /", .url = s.url("/a")}).find("is invalid: use a method") !=
        std::string::npos);
  CHECK(s.say({.url = s.url("/a"), .headers = {{"a b", "1"}}}).find("invalid header name") !=
        std::string::npos);
  CHECK(s.say({.url = s.url("/a"), .headers = {{"Content-Length", "1"}}}).find("leave it out") !=
        std::string::npos);
}

TEST_CASE("a client tells what was sent from what was not") {
  std::string left;
  {
    const service before;
    left = before.url("/");
  }
  service s;
  const auto nobody = s.get({.url = left});
  REQUIRE_FALSE(nobody);
  CHECK(nobody.error().code() == errc::unreachable);
  CHECK(nobody.error().not_executed());
  const auto begun = std::chrono::steady_clock::now();
  const auto late = s.get({.url = s.url("/hang")}, 200ms);
  CHECK(std::chrono::steady_clock::now() - begun < 5s);
  REQUIRE_FALSE(late);
  CHECK(late.error().code() == errc::timeout);
}

TEST_CASE("a client follows so many redirections, and takes so long an answer, as it may") {
  service plain;
  CHECK(plain.page("/away").starts_with("302 "));
  service s{{}, {.redirects = 1, .body_bytes = 4'999}};
  CHECK(s.page("/away") == "200 GET /here host=127.0.0.1");
  CHECK(s.page("/long").starts_with("failed: the answer has more than 4999 bytes"));
}

TEST_CASE("with public_only nobody is connected with at an address that is not public") {
  service s{{}, {.public_only = true}};
  CHECK(s.page("/a") == "denied: the URL leads to 127.0.0.1, which is not a public address");
  const std::string port = s.address.substr(s.address.find(':'));
  CHECK(s.say({.url = "http://localhost" + port}).starts_with("denied: the URL leads to "));
  CHECK(s.talk.ask(s.front, http::get_listener_state{}, 5s)->counted.connections == 0);
}

TEST_CASE("a door that is restarted listens again, and who waited is told") {
  service s;
  auto waits = std::async(std::launch::async, [&] { return s.page("/hang"); });
  while (s.talk.ask(s.front, http::get_listener_state{}, 5s)->in_flight == 0)
    std::this_thread::sleep_for(1ms);
  s.talk.exit(s.front, exit_reason::killed());
  CHECK(waits.get().starts_with("disconnected: "));
  s.address = s.talk.ask(s.front, http::get_listener_state{}, 5s)->address;
  CHECK(s.page("/a") == "200 GET /a host=127.0.0.1");
}

TEST_CASE("a door that is told to stop takes no more, and answers what it has") {
  service s{{.max_in_flight = 1}}, elsewhere;
  std::vector<std::future<std::string>> waiting;
  for (int i = 0; i < 3; ++i)  // one in hand, and two that wait in line
    waiting.push_back(
        std::async(std::launch::async, [&] { return elsewhere.say({.url = s.url("/slow")}); }));
  const auto seen = [&] { return s.talk.ask(s.front, http::get_listener_state{}, 5s).value(); };
  REQUIRE(tools::eventually_equals([&] { return seen().counted.requests; }, 3));
  s.tree->request_stop();
  for (auto& w : waiting) CHECK(w.get() == "200 GET /slow host=127.0.0.1");
}
