// SPDX-License-Identifier: BSD-3-Clause
// What `http::client` sends, as a server sees it.
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/http/client.hpp>
#include <coppice/runtime/http/fetch.hpp>
#include <coppice/runtime/http/fetch/redirect_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <string>

#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

/// Redirects `/STATUS?to=URL`, and otherwise returns the method, the body and the headers.
http::response redirect_or_reflect(const http::request& r) {
  if (r.query.contains("to"))
    return {.status = static_cast<unsigned>(std::stoi(r.path.substr(1))),
            .body = std::string(2'000, 'x'),  // a redirect's body is exempt from body_bytes
            .headers = {{"Location", r.query.at("to")}}};
  std::string text = r.method + '[' + r.body + ']';
  for (const auto& [name, value] : r.headers)
    if (r.path == "/all" || (name != "host" && name != "user-agent" && value != "*/*"))
      text += ' ' + name + '=' + value;
  return {.body = text};
}

struct two_origins {
  two_origins() {
    REQUIRE(first.start());
    REQUIRE(second.start());
    REQUIRE(tree.wait_until_up(60s));
    home = "http://" + first.address();
    other = "http://" + second.address();
  }
  std::string send(http::fetch request) {
    const auto r = caller.ask(web, std::move(request), 60s);
    return r ? r->body : r.error().message();
  }
  std::string post_to(const std::string& url) {
    return send(
        {"POST", url, {{"X-Api-Key", "k"}, {"Content-Type", "a/b"}, {"Accept", "c/d"}}, "1"});
  }

  http::server first{{.for_anyone = true}, redirect_or_reflect};
  http::server second{{.for_anyone = true}, redirect_or_reflect};
  std::string home, other;
  coppice::system actors;
  outside caller{actors};
  http::client::address web;
  supervised_tree tree{actors, "site", [this](children& top) {
                         const http::client_options options{
                             .per_host = 1, .redirects = 2, .body_bytes = 1'000};
                         web = top.add<http::client>("web", options);
                       }};
};

}  // namespace

TEST_CASE_FIXTURE(two_origins, "a redirect within an origin keeps the caller's credentials") {
  for (const char* path : {"/301", "/302", "/303"})
    CHECK(post_to(home + path + "?to=/") == "GET[] accept=c/d x-api-key=k");
  for (const char* path : {"/307", "/308"})
    CHECK(post_to(home + path + "?to=" + home) ==
          "POST[1] accept=c/d content-length=1 content-type=a/b x-api-key=k");
  for (const std::string& to : {home, std::string{"/"}})
    CHECK(send({.url = "http://a:b@" + first.address() + "/302?to=" + to}) ==
          "GET[] authorization=Basic YTpi");
}

TEST_CASE_FIXTURE(two_origins, "a redirect to another origin drops credentials for good") {
  CHECK(post_to(home + "/302?to=" + other) == "GET[] accept=c/d");
  CHECK(post_to(home + "/307?to=" + other) ==
        "POST[1] accept=c/d content-length=1 content-type=a/b");
  CHECK(post_to(home + "/302?to=" + other + "/302?to=" + home) == "GET[] accept=c/d");
  for (const std::string& to : {other, "//" + second.address()})
    CHECK(send({.url = "http://a:b@" + first.address() + "/302?to=" + to}) == "GET[]");
}

TEST_CASE_FIXTURE(two_origins, "a request whose redirect fails may have been executed") {
  second.stop();
  for (const std::string& to : {other, "ftp://" + second.address(), std::string{"http://[/"},
                                std::string{"/302?to=/302?to=/"}}) {
    CAPTURE(to);
    const auto r = caller.ask(web, http::fetch{"POST", home + "/303?to=" + to}, 60s);
    REQUIRE_FALSE(r);
    CHECK(r.error().code() == (to == other ? errc::disconnected : errc::failed));
    CHECK_FALSE(r.error().not_executed());
  }
  CHECK(send({.url = home}) == "GET[]");
}

TEST_CASE_FIXTURE(two_origins, "an empty body has a length if the method expects content") {
  for (const std::string method : {"PUT", "POST", "PATCH", "LOCK"})
    CHECK(send({method, home}) == method + "[] content-length=0");
  for (const std::string method : {"GET", "DELETE", "OPTIONS"})
    CHECK(send({method, home}) == method + "[]");
}

TEST_CASE_FIXTURE(two_origins, "the clients send a User-Agent, which the caller can replace") {
  const auto version_in = [](const std::string& text) {
    constexpr std::string_view name = " user-agent=coppice/";
    REQUIRE(tools::count_of(text, name) == 1);
    return text.substr(text.find(name) + name.size());
  };
  const std::string version = version_in(send({.url = home + "/all"}));
  CHECK(tools::count_of(version, ".") == 2);
  CHECK(version_in(http::get({.address = first.address(), .path = "/all"}).value().body) ==
        version);
  CHECK(send({.url = home + "/all", .headers = {{"user-agent", "shop"}}}).ends_with("agent=shop"));
}

TEST_CASE_FIXTURE(two_origins, "zero bytes and line breaks are refused before anything is sent") {
  for (const char c : {'\0', '\r', '\n'}) {
    const std::string text{'a', c, 'b'};
    CHECK(send({.url = home + '/' + text}).starts_with("invalid: "));
    CHECK(send({text, home}).starts_with("invalid: "));
    CHECK(send({.url = home, .headers = {{"X", text}}}).starts_with("invalid: "));
    CHECK_FALSE(http::get({.address = first.address(), .path = '/' + text}));
    CHECK_FALSE(http::get({.address = first.address(), .path = "/", .token = text}));
  }
  CHECK(first.counts().connections == 0);
}

TEST_CASE_FIXTURE(two_origins, "an error shows neither the password nor the query of a URL") {
  for (const char* url :
       {"htp://me:s3cret@localhost/", "http://me:s3cret/x@localhost/", "me:s3cret//@localhost",
        "http://[/?key=s3cret", "htp://a?b@c&d=s3cret"}) {
    const std::string message = send({.url = url});
    CHECK(message.starts_with("invalid: "));
    CHECK_MESSAGE(tools::count_of(message, "s3cret") == 0, message);
  }
}

TEST_CASE("a redirect from https to http carries neither credentials nor a body") {
  const auto follow = [](const char* from, unsigned status, const char* to) {
    return http::redirected({"POST", from, {{"X-Api-Key", "k"}}, "1"}, status, to);
  };
  CHECK_FALSE(follow("https://a/", 307, "http://a/"));
  const http::fetch plain = follow("https://me:s3cret@a/", 303, "http://a/").value();
  CHECK(plain.url == "http://a/");
  CHECK(plain.headers.empty());
  CHECK(follow("https://a/", 307, "https://A:443/").value().headers.size() == 1);
  CHECK(follow("http://a/", 307, "https://a/").value().headers.size() == 1);
  CHECK(follow("http://a/", 307, "https://a:8443/").value().headers.empty());
  CHECK(follow("https://a/", 307, "https://a@b/").value().headers.empty());
}

TEST_CASE("only the methods that RFC 9110 lists are idempotent") {
  for (const char* method : {"GET", "HEAD", "PUT", "DELETE", "OPTIONS", "TRACE"})
    CHECK(http::fetch{method}.idempotent());
  for (const char* method : {"POST", "PATCH", "LOCK", "CONNECT", "post"})
    CHECK_FALSE(http::fetch{method}.idempotent());
}

// NOLINTBEGIN(concurrency-mt-unsafe): no other thread runs while the environment changes
TEST_CASE("a request whose tunnel the proxy refuses was not executed") {
  const std::string address = [] { return two_origins{}.first.address(); }();
  ::setenv("https_proxy", address.c_str(), 1);
  {
    http::server proxy{{.address = address, .for_anyone = true},
                       [](const http::request&) { return http::response{.status = 403}; }};
    REQUIRE(proxy.start());
    two_origins site;
    // The address is on loopback, but not in the usual `no_proxy`.
    const auto r = site.caller.ask(
        site.web, http::fetch{"POST", "https://127.0.0.2" + address.substr(address.find(':'))},
        60s);
    REQUIRE_FALSE(r);
    CHECK(r.error().not_executed());
    CHECK(r.error().message().find("the proxy has refused the tunnel") != std::string::npos);
  }
  ::unsetenv("https_proxy");
}
// NOLINTEND(concurrency-mt-unsafe)
