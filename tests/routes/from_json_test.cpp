// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/json.hpp>

#include <doctest/doctest.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

using namespace coppice;

namespace {

struct fee {
  int cents = 0;
};
struct receipt {
  std::string charge;
  std::vector<fee> fees;
  std::optional<std::string> warning{};
};

std::string error_of(std::string_view text, http::json_options options = {}) {
  const result<receipt> parsed = http::from_json<receipt>(text, options);
  if (parsed) return "";
  CHECK(parsed.error().code() == errc::invalid);
  CHECK_FALSE(parsed.error().not_executed());  // the other service has answered
  return parsed.error().why()->what;
}

}  // namespace

TEST_CASE("from_json reads what to_json writes") {
  const std::string text = http::to_json(receipt{"ch_1", {fee{30}}});
  CHECK(text == R"({"charge":"ch_1","fees":[{"cents":30}],"warning":null})");
  const result<receipt> parsed = http::from_json<receipt>(text);
  CHECK(parsed.value().fees.at(0).cents == 30);
  CHECK(http::from_json<std::vector<int>>("[1,2]").value() == std::vector{1, 2});
  CHECK_FALSE(http::from_json<std::optional<int>>("null").value());
  CHECK_FALSE(http::from_json<bool>("false").value());
}

TEST_CASE("from_json ignores unknown fields at any depth, unless it is strict") {
  const char* const text = R"({"charge":"c","fees":[{"cents":1,"tax":{"rate":1e999}}]})";
  CHECK(error_of(text) == "");
  CHECK(error_of(text, {.ignore_unknown_fields = false}) ==
        "the JSON field 'fees[0].tax' is unknown; use cents");
}

TEST_CASE("from_json names the field that is missing or wrong") {
  CHECK(error_of(R"({"error":"declined"})") == "the JSON field 'charge' is missing");
  CHECK(error_of(R"({"charge":null})") == "the JSON field 'charge' must be a string");
  CHECK(error_of(R"({"charge":"c","fees":[{"cents":1.5}]})")
            .starts_with("the JSON field 'fees[0].cents' must be an integer"));
  CHECK(error_of("[]") == "the JSON value must be an object");
}

TEST_CASE("from_json refuses an empty text, and gives the position of invalid JSON") {
  for (const char* const blank : {"", " \r\n", "\xef\xbb\xbf"})
    CHECK(error_of(blank) == "the text is not valid JSON: it is empty");
  CHECK(error_of("\n<html>\r\n<body>").ends_with("at line 2, column 1, before '<html>'"));
  CHECK(error_of(R"({"charge":"c","fees":[]}{})").starts_with("the text is not valid JSON"));
}

TEST_CASE("from_json bounds the nesting") {
  const char* const text = R"({"charge":"c","fees":[{"cents":1}]})";
  CHECK(error_of(text, {.depth = 3}) == "");
  CHECK(error_of(text, {.depth = 2}).starts_with("the JSON has more than 2 levels of nesting at"));
  CHECK(error_of(std::string(100'000, '[')).starts_with("the JSON has more than 100 levels"));
  for (const unsigned depth : {0U, 101U})
    CHECK(error_of(text, {.depth = depth}).ends_with("must be from 1 to 100"));
}
