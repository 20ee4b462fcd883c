// SPDX-License-Identifier: BSD-3-Clause
// Which parts of a request set fields behind a check that verifies only the body.
#include "chat.hpp"

#include <coppice/actors/enum_names.hpp>

#include <boost/json.hpp>

#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

using namespace chat;

namespace webhooks {

enum class settlement { failed = 1, settled };
constexpr auto enumerator_names(settlement) {
  return enum_names<settlement>({{settlement::failed, "failed"}, {settlement::settled, "settled"}});
}
struct payment {
  std::string tenant = "none", id{};
  int cents = -1;
  std::uint64_t serial = 1;
  double rate = 1;
  bool is_live = true;
  settlement outcome = settlement::failed;
  std::optional<std::chrono::sys_seconds> at{};
  std::optional<std::vector<int>> fees{};
  static constexpr auto idempotency_key = &payment::id;
  using reply = std::string;
};
struct numbered {
  int id = 0;
  static constexpr auto idempotency_key = &numbered::id;
  using reply = done;
};
struct verify {
  http::request request;
  using reply = done;
};
struct receiver : actor<payment, numbered, http::request> {
  std::string on(const payment& x) { return x.tenant + '/' + x.id + '/' + std::to_string(x.cents); }
  done on(const numbered&) { return {}; }
  http::response on(const http::request& r) {
    http::response listed;
    for (const auto& [name, value] : r.query) listed.body += name + '=' + value;
    return listed;
  }
};
struct verifier : actor<verify> {
  done on(const verify&) { return {}; }
};
result<void> accept_any(const http::request&) { return {}; }

/// An inner group would replace the check and the options of the outer one.
template <class Routes>
concept makes_groups = requires(Routes& outer) { outer.group(accept_any); };
static_assert(makes_groups<http::routes> && !makes_groups<http::route_group>);

struct webhook_site : site {
  webhook_site() {
    more = [](children& top, http::routes& api) {
      api = http::routes{};
      const auto to = top.add<receiver>("receiver");
      const auto checker = top.add<verifier>("verifier");
      api.authenticate<void>(accept_any);
      api.post<payment>("/ungrouped", to);
      api.group(accept_any).post<payment>("/function", to);
      api.group(accept_any).remove<payment>("/function", to);
      api.group<caller>(check_token, {.query_fields = true}).post<payment>("/with-query", to);
      api.group(checker).post<payment>("/actor", to);
      api.group<caller>(check_token).post<payment>("/caller", to);
      api.group(checker, {.signed_body = true}).post<payment>("/signed-actor", to);
      api.group<caller>(check_token, {.signed_body = true}).post<payment>("/signed-caller", to);
      auto hooks = api.group(accept_any, {.signed_body = true});
      hooks.post<payment>("/signed", to);
      hooks.post<payment>("/signed/{tenant}", to);
      hooks.post<numbered>("/numbered", to);
      hooks.post<http::request>("/plain/{tenant}", to);
      hooks.post<payment>("/public", to, {.is_public = true});
      hooks.describe("/openapi.json", {.is_public = true});
    };
    REQUIRE(restart() == "");
  }
  /// The status, a space and the body.
  doctest::String post(const std::string& path, std::map<std::string, std::string> query,
                       const std::string& body, const char* idempotency_key = nullptr) {
    http::request asked{"POST", path, std::move(query), body};
    if (idempotency_key) asked.headers["idempotency-key"] = idempotency_key;
    const http::response got = call(std::move(asked));
    return (std::to_string(got.status) + ' ' + got.body).c_str();
  }
};

}  // namespace webhooks

using doctest::Contains;
using webhooks::webhook_site;

TEST_CASE_FIXTURE(webhook_site, "without a caller, a value that contradicts the body gets 400") {
  const std::string body = R"({"tenant":"ann","id":"e1"})";
  for (const std::string path : {"/function", "/actor", "/ungrouped", "/signed", "/signed-actor"}) {
    CAPTURE(path);
    CHECK(post(path, {{"tenant", "bo"}}, body) ==
          Contains(R"(400,"detail":"field 'tenant' has a value in the query that contradicts)"));
    CHECK(post(path, {}, body, "e2") == Contains("'id' has a value in the header Idempotency-Key"));
    CHECK(post(path, {{"id", "e2"}}, body, "e1") == Contains("'id' has a value in the query"));
    CHECK(post(path, {{"tenant", "ann"}, {"other", "x"}}, body, R"("e1")") == Contains("ann/e1/"));
  }
  CHECK(call({"DELETE", "/function", {{"tenant", "bo"}}, body}).status == 400);
}

TEST_CASE_FIXTURE(webhook_site, "the field's type decides whether two spellings contradict") {
  // The field, its JSON, the same value, and another one.
  const std::vector<std::array<std::string, 4>> table{
      {"tenant", R"("\u0031")", "1", "1.0"},
      {"cents", "-1e2", "-100", "100"},
      {"cents", R"("07")", "7", "seven"},
      {"serial", "18446744073709551615", "18446744073709551615", "18446744073709551614"},
      {"rate", "0.50", "5e-1", "0.6"},
      {"is_live", "false", "false", "true"},
      {"outcome", R"("failed")", "1", "settled"},
      {"at", R"("2030-01-01T01:00:00+01:00")", "2030-01-01T00:00:00Z", "2030-01-01T01:00:00Z"}};
  for (const auto& row : table) {
    const std::string body = "{\"" + row[0] + "\":" + row[1] + '}';
    CAPTURE(body);
    CHECK(post("/function", {{row[0], row[2]}}, body) == Contains("200 "));
    CHECK(post("/function", {{row[0], row[3]}}, body) == Contains("contradicts"));
  }
  CHECK(post("/function", {{"at", "2030-01-01T00:00:00Z"}}, R"({"at":null})") ==
        Contains("contradicts"));
  CHECK(post("/function", {{"fees", "1"}}, R"({"fees":[1]})") == Contains("contradicts"));
}

TEST_CASE_FIXTURE(webhook_site, "in a group, the query sets no field beside a body") {
  for (const char* const path : {"/function", "/actor", "/caller"}) {
    CHECK(post(path, {{"token", "a"}, {"cents", "9"}}, "{}") ==
          Contains("'cents' is in the query"));
    CHECK(post(path, {{"token", "a"}, {"cents", "9"}}, "", "k") == Contains("/k/9"));
  }
  CHECK(post("/ungrouped", {{"cents", "9"}}, "{}", "k") == Contains("none/k/9"));
  for (const char* const path : {"/signed", "/signed-actor"})
    for (const char* const body : {"{}", ""})
      CHECK(post(path, {{"cents", "9"}}, body, "k") == Contains("none//-1"));
  CHECK(post("/numbered", {{"id", "1"}}, "{}", "1") == Contains(R"('id' is missing")"));
}

TEST_CASE_FIXTURE(webhook_site, "only the path and the caller override a signed body") {
  const std::string body = R"({"tenant":"ann","id":"e1","cents":1})";
  CHECK(post("/signed/bo", {}, body) == Contains("bo/e1/1"));
  CHECK(post("/signed-caller", {{"token", "cy"}, {"cents", "9"}}, body, "k") ==
        Contains("cy/e1/1"));
  CHECK(post("/plain/bo", {{"cents", "9"}}, "no JSON") == "200 tenant=bo");
}

TEST_CASE_FIXTURE(webhook_site,
                  "with `query_fields` or without a check, the query overrides the body") {
  for (const char* const path : {"/with-query", "/public"})
    CHECK(post(path, {{"token", "a"}, {"cents", "9"}}, R"({"id":"e1","cents":1})", "k") ==
          Contains("/k/9"));
}

TEST_CASE_FIXTURE(webhook_site, "OpenAPI offers no Idempotency-Key for a signed body") {
  const boost::json::value document = boost::json::parse(call({"GET", "/openapi.json"}).body);
  const auto operation = [&](const char* path) { return serialize(document.at("paths").at(path)); };
  CHECK(has(operation("/function"), "Idempotency-Key"));
  for (const char* const path : {"/signed", "/signed-caller"}) {
    CHECK_FALSE(has(operation(path), "Idempotency-Key"));
    CHECK(has(operation(path), "the signature of each request's body"));
  }
  CHECK(has(operation("/numbered"), R"("required":["id"])"));
  CHECK_FALSE(has(operation("/signed"), R"("required":["id"])"));
}

TEST_CASE_FIXTURE(site, "a route without a body fails the start in a group with signed_body") {
  for (const std::string kind : {"get", "remove", "socket", "events", "describe"}) {
    more = [this, kind](children&, http::routes& api) {
      auto hooks = api.group(webhooks::accept_any, {.signed_body = true});
      if (kind == "get") hooks.get<say>("/a/b", all);
      if (kind == "remove") hooks.remove<say>("/a/b", all);
      if (kind == "socket") hooks.socket<say>("/a/b", all);
      if (kind == "events") hooks.events("/a/b", news);
      if (kind == "describe") hooks.describe("/a/b");
    };
    CAPTURE(kind);
    CHECK(has(restart(), "/a/b: its group has `signed_body`"));
  }
}
