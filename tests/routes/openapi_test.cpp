// SPDX-License-Identifier: BSD-3-Clause
#include "orders.hpp"

#include <boost/json.hpp>

#include <chrono>
#include <map>
#include <vector>

using namespace orders;

namespace described {

struct item {
  std::string title;
  std::chrono::sys_time<std::chrono::nanoseconds> at;
  std::vector<item> parts;
  std::map<status, int> counts;
};
struct reading {
  double value = 0;
  std::chrono::sys_seconds at;
};
struct series {
  std::vector<reading> all;
};
struct setting {
  int level = 3;
};
struct filter {
  int level = 3;
};
struct contents {
  item same;
  series nullable;
  setting defaulted;
};
struct store_contents {
  contents all;
  filter input_only;
  using reply = contents;
};
struct mirror : actor<store_contents> {
  contents on(const store_contents& x) { return x.all; }
};
struct clerk {};

struct described_shop : shop {
  described_shop() {
    REQUIRE(serve([this](children& top, http::routes& api) {
              add_orders(top, api);
              api.post<store_contents>("/contents", top.add<mirror>("mirror"), {.is_public = true});
              api.group<clerk>([](const http::request&) -> result<clerk> { return clerk{}; })
                  .get("/all", mine);
              auto buyers = api.group<buyer>(check_buyer);
              buyers.get("/own", mine);
              buyers.count("/own-count", mine);
              api.group([](const http::request&) { return result<void>{}; })
                  .post<set_order>("/hook", all);
            }) == "");
    document = boost::json::parse(get("/openapi.json"));
  }
  const boost::json::object& operation(const char* path) const {
    return document.at("paths").at(path).as_object().begin()->value().as_object();
  }
  /// Its schema. Empty: there is none.
  std::string parameter(const char* path, const char* name) const {
    for (const boost::json::value& x : operation(path).at("parameters").as_array())
      if (x.at("name").as_string() == name) return serialize(x.at("schema"));
    return "";
  }
  /// Finds it without its namespaces. Empty: there is none.
  std::string component(const std::string& name) const {
    for (const auto& x : document.at("components").at("schemas").as_object())
      if (('_' + std::string{x.key()}).ends_with('_' + name)) return serialize(x.value());
    return "";
  }

  boost::json::value document;
};

}  // namespace described

using described::described_shop;

TEST_CASE_FIXTURE(described_shop,
                  "a struct has a second component only if requests and replies differ") {
  CHECK_FALSE(has(serialize(document.at("components").at("schemas")), "_2"));
  CHECK(component("item") != "");
  CHECK(component("item_input") == "");
  CHECK(component("filter") != "");
  CHECK(has(component("setting"), "required"));
  CHECK(has(component("setting_input"), "level"));
  CHECK_FALSE(has(component("setting_input"), "required"));
  CHECK(has(component("series_input"), "reading_input"));
}

TEST_CASE_FIXTURE(described_shop, "reals and times are nullable where a reply can have null") {
  CHECK(has(component("reading"), R"("type":"number","nullable":true)"));
  CHECK(has(component("reading"), R"("format":"date-time","nullable":true)"));
  CHECK_FALSE(has(component("reading_input"), "nullable"));
  CHECK_FALSE(has(component("item"), "nullable"));
}

TEST_CASE_FIXTURE(described_shop,
                  "the described limits of pages and counts are the accepted ones") {
  for (const std::string path : {"/orders", "/keys", "/count", "/steps/{id}", "/journal/{id}"}) {
    CAPTURE(path);
    const boost::json::value range = boost::json::parse(parameter(path.c_str(), "limit"));
    const auto status_at = [&](const char* bound, int offset) {
      return call({"GET", path, {{"limit", std::to_string(range.at(bound).as_int64() + offset)}}})
          .status;
    };
    CHECK(status_at("minimum", -1) == 400);
    CHECK(status_at("minimum", 0) == 200);
    CHECK(status_at("maximum", 0) == 200);
    CHECK(status_at("maximum", 1) == 400);
  }
}

TEST_CASE_FIXTURE(described_shop,
                  "the errors of the router and of the listener are both described") {
  const auto& forms = operation("/keys").at("responses").at("default").at("content");
  CHECK(has(serialize(forms.at("application/problem+json")), "schemas/problem"));
  CHECK(has(serialize(forms.at("application/json")), "schemas/listener_error"));
  CHECK(has(component("listener_error"), R"("required":["error"])"));
}

TEST_CASE_FIXTURE(described_shop,
                  "an enum with names is one component, which also allows numbers") {
  CHECK(serialize(document.at("components").at("schemas").at("orders_status")) ==
        R"({"anyOf":[{"type":"string","enum":["open","paid","cancelled"]},)"
        R"({"type":"integer","format":"int32","minimum":-128,"maximum":127}]})");
  CHECK(has(parameter("/keys", "now.from"), "schemas/orders_status"));
  CHECK(has(parameter("/orders/{id}/{now}", "now"), "schemas/orders_status"));
  CHECK(has(component("item"), R"("counts":{"type":"object")"));
}

TEST_CASE_FIXTURE(described_shop, "only a route with the option with_state describes states") {
  const std::string reply = serialize(operation("/orders").at("responses"));
  CHECK(has(reply, R"("required":["keys","next","states"])"));
  CHECK(has(reply, "schemas/orders_order_state"));
  CHECK_FALSE(has(serialize(operation("/keys")) + component("key_page"), "states"));
}

TEST_CASE_FIXTURE(described_shop, "each route is described with its own check and caller") {
  CHECK(serialize(operation("/keys").at("security")) == R"([{"bearer":[]}])");
  CHECK(serialize(operation("/all").at("security")) == R"([{"bearer_group_1":[]}])");
  for (const char* const path : {"/own", "/own-count"})
    CHECK(serialize(operation(path).at("security")) == R"([{"bearer_group_2":[]}])");
  CHECK(document.at("components").at("securitySchemes").as_object().size() == 3);
  CHECK(serialize(operation("/own").at("x-caller-fields")) == R"(["customer"])");
  CHECK(parameter("/own", "customer") == "");
  CHECK(parameter("/all", "customer") != "");
  CHECK_FALSE(operation("/hook").contains("security"));
  CHECK(operation("/hook").contains("description"));
  CHECK_FALSE(operation("/contents").contains("security"));
}
