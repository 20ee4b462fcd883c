// SPDX-License-Identifier: BSD-3-Clause
// The server's side of RFC 9110 and RFC 9112, checked on the bytes of a connection.
#include <coppice/runtime/http/http.hpp>

#include <doctest/doctest.h>

#include <ctime>
#include <string>
#include <utility>

#include "tools.hpp"

using namespace coppice;

namespace {

http::response describe_request(const http::request& r) {
  std::string text = "target[" + r.target + "] body[" + r.body + "]";
  for (const auto& [name, value] : r.headers) text += ' ' + name + '[' + value + ']';
  for (const auto& [name, value] : r.query) text += " ?" + name + '[' + value + ']';
  return {.status = r.authorised ? 202U : 200U, .body = text};
}

/// Everything that a new server sends in response to `bytes`, until it closes the connection.
std::string transcript(const std::string& bytes,
                       http::server_options options = {.for_anyone = true},
                       http::server::handler handler = describe_request) {
  http::server server{std::move(options), std::move(handler)};
  REQUIRE(server.start());
  tools::peer client{server.address()};
  client.send(bytes);
  CHECK(client.ended());
  return client.text();
}

std::string last_request(const std::string& start, const std::string& host = "localhost",
                         const std::string& fields = "") {
  return start + " HTTP/1.1\r\nHost: " + host + "\r\nConnection: close\r\n" + fields + "\r\n";
}

std::string serialized(const http::response& response, const std::string& method = "GET") {
  return transcript(last_request(method + " /"), {},
                    [&](const http::request&) { return response; });
}

std::string status_in(const std::string& text) { return text.substr(9, 3); }

std::string with_trailers(const std::string& trailers) {
  return last_request(
             "POST /", "localhost",
             "X-User: a\r\nContent-Type: application/json\r\nTransfer-Encoding: Chunked\r\n") +
         "2\r\n{}\r\n0\r\n" + trailers + "\r\n";
}

}  // namespace

TEST_CASE("a transfer coding other than chunked is refused, and its body is never a request") {
  const auto status = [](const std::string& codings, const std::string& version = "1.1") {
    const std::string text =
        transcript("POST / HTTP/" + version + "\r\nHost: a\r\nConnection: keep-alive\r\n" +
                   "Transfer-Encoding: " + codings + "\r\n\r\n0\r\n\r\n" + last_request("GET /"));
    CHECK(tools::count_of(text, "Content-Length: ") == 1);
    return status_in(text);
  };
  for (const std::string codings : {"gzip", "", "chunked, gzip", "chunked, chunked", "chunked;a=b",
                                    "identity\r\nContent-Length: 5"})
    CHECK_MESSAGE(status(codings) == "400", codings);
  CHECK(status("chunked", "1.0") == "400");
  CHECK(status("gzip, chunked") == "501");
  CHECK(status("gzip\r\nTransfer-Encoding: chunked") == "501");
}

TEST_CASE("trailers do not reach the handler and do not authorise a request") {
  const std::string text = transcript(
      with_trailers("X-User: b\r\nAuthorization: Bearer s3cret\r\n"), {.token = "s3cret"});
  CHECK(status_in(text) == "200");
  CHECK(tools::count_of(text, "body[{}]") == 1);
  CHECK(tools::count_of(text, "x-user[a]") == 1);
  CHECK(tools::count_of(text, "s3cret") == 0);
}

TEST_CASE("an absolute target is served like its path, and its authority is the host") {
  const std::string text = transcript(last_request("GET HTTP://shop.example:81/a?b=c"));
  CHECK(tools::count_of(text, "target[/a?b=c]") == 1);
  CHECK(tools::count_of(text, "host[shop.example:81]") == 1);
  CHECK(tools::count_of(transcript(last_request("GET http://[::1]?b")), "target[/?b]") == 1);
  for (const std::string target : {"http:///a", "http://:80/", "http://me@localhost/", "ftp://a/"})
    CHECK_MESSAGE(status_in(transcript(last_request("GET " + target))) == "400", target);
}

TEST_CASE("an absolute target is subject to the Host, Origin and token checks") {
  const auto status = [](const std::string& bytes) { return status_in(transcript(bytes, {})); };
  const std::string local = "GET http://localhost/";
  CHECK(status(last_request(local)) == "202");
  CHECK(status(last_request(local, "other.example")) == "403");
  CHECK(status(last_request("GET http://other.example/")) == "403");
  CHECK(status("GET http://other.example/ HTTP/1.0\r\n\r\n") == "403");
  CHECK(status(local + " HTTP/1.1\r\nConnection: close\r\n\r\n") == "400");
  CHECK(status(last_request("POST http://localhost:1/", "localhost:2",
                            "Origin: http://localhost:2\r\n")) == "403");
  CHECK(status_in(transcript(last_request(local), {.token = "s3cret"})) == "200");
}

TEST_CASE("a Host header must be a host with an optional port") {
  for (const std::string host : {"a b", "a/b", "me@a", "a:b", "[::1", "[::1]a"})
    CHECK_MESSAGE(status_in(transcript(last_request("GET /", host))) == "400", host);
  for (const std::string host : {"", "my_shop.example:80", "[::1]:80"})
    CHECK_MESSAGE(status_in(transcript(last_request("GET /", host))) == "200", host);
}

TEST_CASE("empty lines before a request and OPTIONS * are accepted") {
  const std::string text =
      transcript("\r\nOPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n\r\n\r\n" + last_request("GET /"));
  CHECK(tools::count_of(text, "HTTP/1.1 200 ") == 2);
  CHECK(tools::count_of(text, "target[") == 1);
}

TEST_CASE("an HTTP/1.0 client gets no 100 Continue, and a refused HEAD gets no body") {
  const std::string text =
      transcript("HEAD / HTTP/1.0\r\nExpect: 100-continue\r\nContent-Length: 50000\r\n\r\n" +
                 std::string(50'000, 'x'));  // more than the server reads at once
  CHECK(status_in(text) == "200");
  CHECK(transcript(last_request("HEAD /", "a", "Content-Length: 70000\r\n")).ends_with("\r\n\r\n"));
}

TEST_CASE("a public server drops no query parameter that it cannot decode") {
  CHECK(transcript(last_request("GET /?a=20%&b%=%zz%41&c=%e9"))
            .ends_with(" ?a[20%] ?b%[%zzA] ?c[\xef\xbf\xbd]"));
}

TEST_CASE("a response has the current date") {
  const std::time_t before = std::time(nullptr);
  const std::string text = serialized({});
  REQUIRE(tools::count_of(text, "\r\nDate: ") == 1);
  std::tm date{};
  REQUIRE(::strptime(&text[text.find("Date: ")], "Date: %a, %d %b %Y %T GMT", &date) != nullptr);
  const int weekday = date.tm_wday;
  CHECK(::timegm(&date) >= before);
  CHECK(::timegm(&date) <= std::time(nullptr));
  CHECK(date.tm_wday == weekday);
}

TEST_CASE("a handler's headers replace the defaults and cannot change the framing") {
  const std::string text = serialized({.headers = {{"content-type", "text/html"},
                                                   {"Content-Type", "text/csv"},
                                                   {"Date", "Thu, 01 Jan 2026 00:00:00 GMT"},
                                                   {"Content-Length ", "7"},
                                                   {"Set-Cookie", "a=1"},
                                                   {"Set-Cookie", "b=2"}}});
  for (const std::string once : {"ype: ", "text/csv", "Date: ", "Content-Length", "a=1", "b=2"})
    CHECK_MESSAGE(tools::count_of(text, once) == 1, once);
  CHECK(tools::count_of(serialized({.content_type = ""}), "Content-Type:") == 0);
}

TEST_CASE("a response has only the content that its status and method allow") {
  const auto stream = [] {
    return std::make_shared<http::stream>(http::stream_format::event_stream);
  };
  for (const unsigned status : {204U, 205U, 304U}) {
    const std::string text = serialized({.status = status, .body = "x", .records = stream()});
    CHECK(text.find("\r\n\r\n") == text.size() - 4);
    CHECK(tools::count_of(text, "Content-Length: 0") == (status == 205 ? 1 : 0));
  }
  CHECK(tools::count_of(serialized({.records = stream()}, "HEAD"), "Content-Length") == 0);
  for (const unsigned status : {0U, 100U, 1000U})
    CHECK(status_in(serialized({.status = status})) == "500");
}

TEST_CASE("a chunked request may arrive one byte at a time") {
  http::server server{{.for_anyone = true}, describe_request};
  REQUIRE(server.start());
  for (const std::string body : {"0\r\n\r\n", "4\r\n0\r\n\r\r\n0\r\nX: y\r\n\r\n"}) {
    tools::peer client{server.address()};
    client.send_immediately();
    for (const std::string& part :
         {std::string{"\r"},
          '\n' + last_request("POST /", "a", "Transfer-Encoding: chunked\r\n")}) {
      client.send(part);
      client.receive(std::chrono::milliseconds{10});  // lets the server read each part separately
    }
    for (const char byte : body) {
      client.send({&byte, 1});
      client.receive(std::chrono::milliseconds{10});
    }
    CHECK(client.received("HTTP/1.1 200 "));
  }
}

TEST_CASE("an oversized trailer is refused") {
  CHECK(status_in(transcript(with_trailers("X: " + std::string(70'000, 'x') + "\r\n"))) == "431");
}

TEST_CASE("several Cookie lines are joined by semicolons") {
  coppice::http::server echo{
      {}, [](const coppice::http::request& r) {
        return coppice::http::response{.body = r.headers.at("cookie") + '|' + r.headers.at("via")};
      }};
  REQUIRE(echo.start());
  tools::peer client{echo.address()};
  REQUIRE(client.send("GET / HTTP/1.0\r\nCookie: a=1\r\nVia: x\r\ncookie: b=2\r\nVia: y\r\n\r\n"));
  CHECK(client.received("a=1; b=2|x, y"));
}
