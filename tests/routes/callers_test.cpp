// SPDX-License-Identifier: BSD-3-Clause
// Authentication, origins, and keys of several fields.
#include "chat.hpp"

#include <coppice/supervision/key.hpp>

using namespace chat;

struct check_session {
  http::request request;
  using reply = caller;
};
struct sessions : actor<check_session> {
  result<caller> on(const check_session& c) { return check_token(c.request); }
};

TEST_CASE_FIXTURE(site, "every kind of route needs a caller, whose fields override all input") {
  bool asks_actor = false;
  SUBCASE("a function") {}
  SUBCASE("an actor") { asks_actor = true; }
  more = [&](children& top, http::routes& api) {
    api.post<say>("/as/{tenant}/{room}", all);
    api.get<get_visits>("/visits/{id}", all, {.is_public = true});
    api.describe("/openapi.json");
    if (asks_actor) api.authenticate<caller>(top.add<sessions>("sessions"));
  };
  REQUIRE(restart().empty());
  for (const char* const path : {"/1", "/1/feed", "/1/socket", "/news", "/openapi.json"}) {
    const http::response refused = call(testing::socket_request(path));
    CHECK(refused.status == 401);
    CHECK(refused.headers.at(0).first == "WWW-Authenticate");
  }
  CHECK(call({"GET", "/visits/x"}).status == 200);
  CHECK(call({"POST", "/as/a/1", {{"token", "b"}, {"tenant", "a"}}, R"({"tenant":"a","text":"x"})"})
            .status == 200);
  CHECK(has(call({"GET", "/1", {{"token", "b"}}}).body, R"("value":"x")"));
  CHECK(has(call({"GET", "/1", {{"token", "a"}, {"tenant", "b"}, {"id", "b:1"}}}).body, "[]"));
}

TEST_CASE_FIXTURE(site, "a check that throws ends no socket, and its message is not logged") {
  const http::response socket = call(handshake("/1/socket"));
  CHECK(call(handshake("/1", "0", "s3cret")).status == 500);
  CHECK_FALSE(socket.records->closed());
  for (const std::string& line : run.logged()) CHECK_FALSE(has(line, "s3cret"));
}

TEST_CASE_FIXTURE(site, "a route that could reach another caller's data fails the start") {
  const auto with = [&](const std::function<void(http::routes&)>& add) {
    more = [add](children&, http::routes& api) { add(api); };
    return restart();
  };
  CHECK(has(with([&](http::routes& api) {
              api.get<get_visits>("/v/{id}", all, {.lacks_caller_fields = "ten"});
            }),
            "caller's field 'tenant'"));
  CHECK(with([&](http::routes& api) {
          api.get<get_visits>("/v/{id}", all, {.lacks_caller_fields = "user tenant"});
        }).empty());
  CHECK(has(with([&](http::routes& api) { api.socket<say>("/s/{text}", all, news); }),
            "the event's `key`"));
  CHECK(has(with([&](http::routes& api) { api.socket<say>("/s", all, {.presence = true}); }),
            "field 'room'"));
  CHECK(
      has(with([&](http::routes& api) { api.socket<say>("/s/{room}", news, {.presence = true}); }),
          "durable actor"));
  CHECK(has(with([&](http::routes& api) { api.allow_origin("*"); }), "must be written like"));
}

TEST_CASE_FIXTURE(site, "only the service's own pages and listed origins may use it") {
  const auto from = [&](const char* origin, http::request r) {
    r.headers.insert({{"origin", origin}, {"host", "api.example"}});
    const http::response got = call(std::move(r));
    std::map<std::string, std::string> headers(got.headers.begin(), got.headers.end());
    return std::to_string(got.status) + headers["Access-Control-Allow-Origin"] +
           headers["Access-Control-Allow-Methods"];
  };
  CHECK(from("https://api.example", handshake("/news")) == "101");
  CHECK(from("https://app.example", {"GET", "/1"}) == "401https://app.example");
  CHECK(from("https://app.example", {"OPTIONS", "/1"}) == "204https://app.exampleGET, HEAD, POST");
  for (const char* const other : {"https://xapi.example", "https://app.example.org", "null"}) {
    CHECK(from(other, handshake("/news")) == "403");
    CHECK(from(other, {"POST", "/1", {{"token", "a"}}, R"({"text":"x"})"}) == "403");
    CHECK(from(other, {"OPTIONS", "/1"}) == "405");
  }
}

TEST_CASE("a key of several fields is unambiguous, and keeps its stored form") {
  CHECK(detail::key_of(say{"a:b%/", -1}) == "a%3Ab%25/:-1");
  const std::vector<std::string> parts{"", ":", "%", "%3A", "%25", "3A", {'\0'}, "\xff"};
  for (const std::string& first : parts)
    for (const std::string& second : parts)
      CHECK(split_key(join_key({first, second})) == std::vector{first, second});
  const detail::catalog_entry entry =
      detail::schema_use{detail::data_role::message, &detail::schema_of<say>()}.entry_for("q");
  CHECK(entry.key_field == "tenant, room");
  CHECK(entry.key_position == 259);
  CHECK(
      has(site{}.call(handshake("/1", "0", std::string(100, ':').c_str())).body, "the whole key"));
}
