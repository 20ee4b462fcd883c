// SPDX-License-Identifier: BSD-3-Clause
// Route groups: each has its own check and caller.
#include "chat.hpp"

#include <coppice/actors/enum_names.hpp>
#include <coppice/runtime/durable/index.hpp>

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

using namespace chat;

struct employee {};
struct visitor {
  std::string log;
};
enum class division { north = 7 };
constexpr auto enumerator_names(division) {
  return enum_names<division>({{division::north, "north"}});
}
struct manager {
  division tenant;
};
struct check_customer {
  http::request request;
  using reply = caller;
};
struct check_webhook {
  http::request request;
  using reply = done;
};
struct announcement {
  static constexpr std::string_view name = "groups.announcement";
  std::string text;
  using reply = done;
};
struct announce_number {
  int tenant = 0;
  using reply = done;
};

namespace {

result<employee> check_staff(const http::request& r) {
  if (!r.query.contains("badge")) return fail(failure_kind::forbidden, "for staff only");
  return employee{};
}

result<void> check_signature(const http::request& r) {
  if (r.query.contains("signature") && r.query.at("signature") == r.body) return {};
  return fail(failure_kind::unauthenticated, "wrong signature");
}

struct customer_checker : actor<check_customer> {
  result<caller> on(const check_customer& c) { return check_token(c.request); }
};
struct webhook_checker : actor<check_webhook> {
  result<done> on(const check_webhook& c) {
    if (const auto checked = check_signature(c.request); !checked) return checked.error();
    return done{};
  }
};
struct number_board : actor<announce_number> {
  done on(const announce_number&) { return {}; }
};
struct tenant_page : actor<http::request> {
  http::response on(const http::request& r) { return {.body = r.query.at("tenant")}; }
};

struct grouped_site : site {
  /// Starts with only these routes. Returns why the start has failed.
  std::string serve(const std::function<void(children&, http::routes&)>& declare) {
    more = [declare](children& top, http::routes& api) { declare(top, api = http::routes{}); };
    return restart();
  }
  unsigned status_from(const http::routes& api, const char* path) {
    const auto serving = run.system().spawn<http::router>({.id = "api"}, api);
    return run.ask(serving, http::request{"GET", path}).value().status;
  }
};

}  // namespace

TEST_CASE_FIXTURE(grouped_site, "a group's check guards every kind of route in it") {
  bool asks_actor = false;
  SUBCASE("a function") {}
  SUBCASE("an actor") { asks_actor = true; }
  REQUIRE(serve([&](children& top, http::routes& api) {
            auto customers = asks_actor ? api.group<caller>(top.add<customer_checker>("checker"))
                                        : api.group<caller>(check_token);
            const auto reader = top.journal_reader("reader", all, lines);
            const auto by_log = top.index<room, &visits::log>("by-log", all);
            customers.get<say>("/say/{room}", all);
            customers.get("/lines/{room}", reader);
            customers.events("/feed/{room}", reader);
            customers.events("/news", news);
            customers.socket<say>("/socket/{room}", all, reader);
            customers.get("/keys", by_log, {.lacks_caller_fields = "tenant"});
            customers.count("/count", by_log, {.lacks_caller_fields = "tenant"});
            customers.get<http::request>("/page", top.add<tenant_page>("page"),
                                         {.lacks_caller_fields = "tenant"});
            customers.describe("/openapi.json");
          }) == "");
  run.advance(1min);
  for (const std::string path : {"/say/1", "/lines/1", "/feed/1", "/news", "/socket/1", "/keys",
                                 "/count", "/page", "/openapi.json"}) {
    CAPTURE(path);
    http::request asked = testing::socket_request(path);
    CHECK(call(asked).status == 401);
    asked.query = {{"token", "a"}, {"tenant", "b"}, {"text", "x"}};
    CHECK(call(asked).status == (path == "/socket/1" ? 101 : 200));
  }
  CHECK(call({"GET", "/page", {{"token", "a"}, {"tenant", "b"}}}).body == "a");
  CHECK(has(call({"GET", "/lines/1", {{"token", "a"}}}).body, R"("value":"x")"));
  CHECK(has(call({"GET", "/lines/1", {{"token", "b"}, {"tenant", "a"}}}).body, "[]"));
}

TEST_CASE_FIXTURE(grouped_site,
                  "a group's check replaces that of authenticate, for its routes only") {
  more = [&](children&, http::routes& api) {
    auto staff = api.group<employee>(check_staff);
    staff.put<say>("/{room}", all);
    staff.get<get_visits>("/visits/{id}", all, {.is_public = true});
  };
  REQUIRE(restart() == "");
  const std::string body = R"({"tenant":"a","text":"x"})";
  CHECK(call({"PUT", "/1", {{"token", "a"}}, body}).status == 403);
  CHECK(call({"PUT", "/1", {{"badge", ""}}, body}).status == 200);
  CHECK(call({"POST", "/1", {{"badge", ""}}, body}).status == 401);
  CHECK(call({"GET", "/visits/x"}).status == 200);
}

TEST_CASE_FIXTURE(grouped_site,
                  "a check without a caller sees the raw body, and overrides no field") {
  more = [&](children& top, http::routes& api) {
    api.group(check_signature).post<say>("/hook/function", all);
    api.group(top.add<webhook_checker>("checker")).post<say>("/hook/actor", all);
  };
  REQUIRE(restart() == "");
  const std::string body = R"( {"tenant" : "b", "room":1.0, "text":"paid"} )";
  for (const char* const path : {"/hook/function", "/hook/actor"}) {
    CHECK(call({"POST", path, {{"token", "b"}}, "no JSON"}).status == 401);
    CHECK(call({"POST", path, {{"signature", body}}, body}).status == 200);
  }
  CHECK(has(call({"GET", "/1", {{"token", "b"}}}).body, "paid"));
}

TEST_CASE_FIXTURE(grouped_site, "beside a group, a route without a check must be declared public") {
  const auto start = [&](bool is_public) {
    return serve([this, is_public](children&, http::routes& api) {
      api.get<get_visits>("/visits/{id}", all, {.is_public = is_public});
      api.group(check_signature).post<say>("/hook", all);
    });
  };
  CHECK(has(start(false), "route GET /visits/{id}: it has no check"));
  REQUIRE(start(true) == "");
  CHECK(call({"GET", "/visits/x"}).status == 200);
}

TEST_CASE_FIXTURE(grouped_site, "a group's route must have a place for its own caller's fields") {
  CHECK(
      has(serve([&](children&, http::routes& api) {
            api.group<visitor>([](const http::request&) { return visitor{}; }).post<say>("/", all);
          }),
          "lacks the caller's field 'log'"));
}

TEST_CASE_FIXTURE(grouped_site,
                  "a false lacks_caller_fields fails a group's route, and warns for another") {
  const http::route_options lacking{.lacks_caller_fields = "tenant"};
  const std::string complaint = "route POST /a/b: `lacks_caller_fields` names 'tenant'";
  more = [&](children&, http::routes& api) { api.post<say>("/a/b", all, lacking); };
  CHECK(restart() == "");
  CHECK(std::ranges::any_of(run.logged(), [&](const auto& line) { return has(line, complaint); }));
  CHECK(has(serve([&](children&, http::routes& api) {
              api.group<caller>(check_token).post<say>("/a/b", all, lacking);
            }),
            complaint));
  // The option is true if only the socket's source lacks the field.
  CHECK(serve([&](children& top, http::routes& api) {
          api.group<caller>(check_token)
              .socket<say>("/", all, top.topic<announcement>("notes"), lacking);
        }) == "");
}

TEST_CASE_FIXTURE(grouped_site, "a 400 says so if the wrong value came from the caller") {
  more = [&](children&, http::routes& api) {
    api.post<get_visits>("/visits/{id}", all, {.lacks_caller_fields = "tenant"});
    api.group<caller>(check_token)
        .socket<announce_number>("/n/s", run.system().spawn<number_board>({.id = "board"}));
  };
  REQUIRE(restart() == "");
  const char* const hint = "came from the authenticated caller";
  const std::string body = R"({"tenant":"a","text":"x"})";
  CHECK(has(call({"POST", "/1", {{"token", ""}}, body}).body, hint));
  CHECK(has(call(handshake("/1/feed", "", "")).body, hint));
  CHECK(has(answer(call(handshake("/n/s")), "{}"), hint));
  for (const char* const path : {"/no-number", "/visits/x"}) {
    const http::response refused = call({"POST", path, {{"token", "a"}}, body});
    CHECK(refused.status == 400);
    CHECK_FALSE(has(refused.body, hint));
  }
}

TEST_CASE_FIXTURE(grouped_site, "a group follows its routes through a move, but not into a copy") {
  std::optional<http::routes> first{std::in_place};
  auto staff = first->group<employee>(check_staff);
  staff.describe("/early");
  const http::routes copy = *first;
  http::routes moved = std::move(*first);
  first.reset();
  http::route_group{staff}.describe("/late");
  CHECK(status_from(copy, "/early") == 403);
  CHECK(status_from(copy, "/late") == 404);
  CHECK(status_from(moved, "/late") == 403);
  moved = copy;
  CHECK_THROWS_AS(staff.describe("/lost"), bad_result);
}

TEST_CASE_FIXTURE(grouped_site, "each router has its own copy of a check's state") {
  http::routes api;
  api.group([calls = 0](const http::request&) mutable -> result<void> {
       if (++calls > 1) return fail("used before");
       return {};
     })
      .describe("/");
  CHECK(status_from(api, "/") == 200);
  CHECK(status_from(api, "/") == 200);
}

TEST_CASE_FIXTURE(grouped_site, "a group whose check is missing admits no request") {
  http::routes api;
  api.group(std::function<result<void>(const http::request&)>{}).describe("/function");
  api.group(ref<check_webhook>{}).describe("/actor");
  CHECK(status_from(api, "/function") == 500);
  CHECK(status_from(api, "/actor") >= 500);
}

TEST_CASE_FIXTURE(grouped_site, "a mode disables a group's route, after the group's check") {
  const auto lean = std::make_shared<detail::mode_value>();
  lean->on = true;
  REQUIRE(serve([&](children&, http::routes& api) {
            auto staff = api.group<employee>(check_staff);
            staff.remove<say>("/{room}", all);
            staff.disable_in(detail::mode_flag{lean}, "DELETE", "/{room}");
          }) == "");
  CHECK(call({"DELETE", "/1"}).status == 403);
  CHECK(call({"DELETE", "/1", {{"badge", ""}}}).status == 503);
}

TEST_CASE_FIXTURE(grouped_site, "a caller's enum is copied as its number, even if it has a name") {
  REQUIRE(serve([](children& top, http::routes& api) {
            auto managers =
                api.group<manager>([](const http::request&) { return manager{division::north}; });
            managers.get<http::request>("/", top.add<tenant_page>("page"),
                                        {.lacks_caller_fields = "tenant"});
          }) == "");
  CHECK(call({"GET", "/"}).body == "7");
}

TEST_CASE_FIXTURE(grouped_site, "with_state fails the start of a route that returns no keys") {
  CHECK(has(serve([&](children&, http::routes& api) {
              api.group<caller>(check_token).post<say>("/", all, {.with_state = true});
            }),
            "route POST /: `with_state` needs a route that gets the keys of an index"));
}
