// SPDX-License-Identifier: BSD-3-Clause
#include "orders.hpp"

#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/value_json_private.hpp>
#include <coppice/runtime/http/json.hpp>
#include <coppice/runtime/http/routes/index_values_private.hpp>
#include <coppice/runtime/http/testing.hpp>

#include <chrono>
#include <map>
#include <variant>
#include <vector>

using namespace orders;

namespace enums {

enum class unnamed : std::int8_t {};
enum class unrelated { one = 1 };
inline const char* enumerator_names(unrelated) { return "one"; }
struct outer {
  enum class wide : std::uint64_t { top = UINT64_MAX };
  friend constexpr auto enumerator_names(wide) { return enum_names<wide>({{wide::top, "3\"d"}}); }
};

template <class Enum>
struct nest {
  std::chrono::seconds wait{10};
  int count = 10;
  std::optional<Enum> maybe = Enum{10};
  std::map<Enum, int> by_enum{{Enum{10}, 10}, {Enum{7}, 0}};
  std::variant<int, Enum> either = Enum{-1};
  std::vector<nest> below;
};

struct first_version {
  status now = status::paid;
  int count = 10;
};
struct swapped {
  int count = 10;
  status now = status::paid;
};
struct second_version {
  static constexpr int schema_version = 2;
  using previous_version = first_version;
  static second_version upgrade(const first_version& x) { return {x.count, x.now}; }
  static first_version downgrade(const second_version& x) { return {x.now, x.count}; }
  int count = 10;
  status now = status::paid;
};

template <class T>
std::string rewritten(std::string_view text) {
  const result<T> parsed = http::from_json<T>(text);
  return parsed ? http::to_json(*parsed) : parsed.error().why()->what;
}

template <class State>
std::string record_of(State state) {
  std::vector<std::byte> buffer;
  return detail::encode_record({}, detail::codec_for(state, false), {}, buffer).value();
}
template <class Reader, class Written>
std::string shown_state(const Written& x) {
  return detail::state_as_json(record_of(x), detail::state_type_of<Reader>()).value();
}
template <class Reader, class Written>
std::string shown_message(const Written& x) {
  return detail::as_json(detail::row_value(x), detail::schema_of<Written>().as_stored(),
                         detail::schema_of<Reader>());
}

struct status_holder {
  status now;
};

}  // namespace enums

using namespace enums;

TEST_CASE("an enum is read from its name or number, and written as its name if it has one") {
  CHECK(rewritten<std::vector<status>>(R"(["paid",10,"10",1e1,-1,"open",7,-128])") ==
        R"(["paid","paid","paid","paid","cancelled","open",7,-128])");
  CHECK(rewritten<outer::wide>("18446744073709551615") == R"("3\"d")");
  CHECK(rewritten<outer::wide>(R"("3\"d")") == R"("3\"d")");
  CHECK(rewritten<unrelated>("1") == "1");
}

TEST_CASE("the error for an unknown name lists the enum's names") {
  CHECK(rewritten<status_holder>(R"({"now":"Paid"})") ==
        "the JSON field 'now' must be 'open', 'paid', 'cancelled', or an integer from -128 to 127, "
        "but is 'Paid'");
  for (const char* const text : {"128", "-129", "0.5", "null", "true", R"("")"})
    CHECK_MESSAGE(has(rewritten<status>(text), "must be 'open'"), text);
  CHECK(has(rewritten<outer::wide>("-1"), "must be"));
}

TEST_CASE("a map whose keys have names is an object, and is also read from pairs") {
  using counts = std::map<status, int>;
  CHECK(rewritten<counts>(R"({"paid":1,"7":2,"0":3})") == R"({"open":3,"7":2,"paid":1})");
  CHECK(rewritten<counts>(R"([[10,1],["open",2]])") == R"({"open":2,"paid":1})");
  CHECK(rewritten<counts>(R"({"paid":1,"10":2})") == "the JSON field '10' is a duplicate");
  CHECK(has(rewritten<counts>(R"({"lost":1})"), "'lost' has a key that must be 'open'"));
  CHECK(rewritten<std::map<unnamed, int>>("[[10,1]]") == "[[10,1]]");
}

TEST_CASE_FIXTURE(shop, "bodies, paths, queries, frames and streams use an enum's names") {
  CHECK(has(call({.method = "PUT", .path = "/orders/1", .body = R"({"now":"paid"})"}).body,
            R"("now":"paid")"));
  const http::response feed = call({"GET", "/feed/1"});
  run.advance(1s);
  CHECK(has(call({"PUT", "/orders/1/cancelled"}).body, R"("now":"cancelled")"));
  CHECK(has(call({"PUT", "/orders/1", {{"now", "open"}}}).body, R"("now":"open")"));
  CHECK(call({"PUT", "/orders/1/lost"}).status == 400);
  const http::response socket = call(testing::socket_request("/socket/1"));
  testing::send_frame(socket, R"({"now":"paid"})");
  run.advance(1s);
  CHECK(has(testing::take_output(socket), R"("now":"paid")"));
  CHECK(has(testing::take_output(feed), R"(data: "cancelled")"));
}

TEST_CASE_FIXTURE(shop, "a caller's enum with names overrides the request") {
  REQUIRE(serve([this](children& top, http::routes& api) {
            add_orders(top, api);
            api.group<status_holder>([](const http::request&) -> result<status_holder> {
                 return status_holder{status::cancelled};
               })
                .get<set_order>("/forced/{id}", all);
          }) == "");
  CHECK(has(get("/forced/1", {{"now", "paid"}}), R"("now":"cancelled")"));
}

TEST_CASE_FIXTURE(shop, "an index takes an enum's names, and sorts by its numbers") {
  set({"1", "ann", status::paid});
  set({"2", "ann", status::open});
  set({"3", "ann", status::cancelled});
  CHECK(has(get("/keys", {{"now", "paid"}}), R"(["1"])"));
  CHECK(has(get("/keys", {{"now", "-1"}}), R"(["3"])"));
  CHECK(has(get("/keys", {{"now.from", "cancelled"}, {"now.to", "paid"}}), R"(["3","2"])"));
  CHECK(has(get("/keys", {{"now.to", "128"}}), R"(["3","2","1"])"));
  CHECK(has(get("/count", {{"now", "lost"}}), "field 'now' must be 'open'"));
  const index_value of_operator =
      detail::index_value_from_text("cancelled", mine.fields[1]).value();
  CHECK(run.ask(mine, find_keys{.equal = {"ann", of_operator}}).value().keys.at(0) == "3");
}

TEST_CASE("an operator sees the names at any depth of a state or message") {
  const nest<status> value{.below = {{.by_enum = {}, .either = 10, .below = {}}}};
  CHECK(shown_state<nest<status>>(value) ==
        R"({"wait":10,"count":10,"maybe":"paid","by_enum":{"7":0,"paid":10},)"
        R"("either":{"index":1,"value":"cancelled"},"below":[{"wait":10,"count":10,"maybe":"paid",)"
        R"("by_enum":{},"either":{"index":0,"value":10},"below":[]}]})");
  CHECK(shown_message<nest<status>>(value) ==
        R"([10,10,"paid",[7,0,"paid",10],[1,"cancelled"],[[10,10,"paid",[],[0,10],[]]]])");
}

TEST_CASE("an operator sees names only in the fields that were written as the enum") {
  CHECK(shown_state<second_version>(first_version{}) == R"({"count":10,"now":"paid"})");
  CHECK(shown_message<second_version>(first_version{}) == R"(["paid",10])");
  CHECK(shown_message<second_version>(second_version{}) == R"([10,"paid"])");
  CHECK(shown_message<first_version>(second_version{}) == "[10,10]");
  CHECK(shown_message<first_version>(swapped{}) == "[10,10]");
  CHECK(detail::as_json("\x92\x0a\x0a", {}, detail::schema_of<swapped>()) == "[10,10]");
}

TEST_CASE("names change neither a record nor a schema") {
  CHECK(record_of(nest<status>{}) == record_of(nest<unnamed>{}));
  CHECK(detail::schema_of<nest<status>>().hash == detail::schema_of<nest<unnamed>>().hash);
}
