// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/value_json_private.hpp>
#include <coppice/runtime/http/detail/json.hpp>
#include <coppice/runtime/http/json.hpp>
#include <coppice/runtime/http/routes/json_document_private.hpp>

#include <doctest/doctest.h>
#include <boost/json.hpp>

#include <malloc.h>

#include <bit>
#include <cmath>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <vector>

using namespace coppice::detail;
using namespace std::chrono_literals;
using instant = std::chrono::system_clock::time_point;

namespace {

enum class colour : std::uint8_t { red, green };
struct line {
  std::string sku;
  int count = 1;
};
struct everything {
  std::int64_t low = 0;
  std::uint64_t high = 0;
  bool flag = false;
  float ratio = 0;
  colour shade{};
  std::optional<std::string> note;
  std::vector<line> lines;
  std::map<std::string, int> by_name;
  std::map<int, bool> by_number;
  std::set<int> unique;
  std::array<int, 2> two{};
  std::pair<int, std::string> both;
  std::chrono::seconds wait{};
  instant at;
};

/// The value written back, or the mistake.
template <class T>
std::string round_trip(std::string_view text) try {
  json_document parsed;
  if (const auto valid = parsed.parse(text, 32); !valid) return valid.error().why()->what;
  T value{};
  read_json(parsed.root(), value);
  std::string written;
  write_json(written, value);
  return written;
} catch (const json_mistake& wrong) {
  return wrong.field + ' ' + wrong.what;
}

std::size_t heap_bytes() {
  const auto heap = ::mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

/// False if a sanitizer has replaced the allocator.
bool is_heap_measurable() {
  const std::size_t before = heap_bytes();
  const boost::json::string block(100'000, 'x');
  return heap_bytes() > before;
}

constexpr std::string_view complete =
    R"({"low":-9223372036854775808,"high":18446744073709551615,"flag":true,"ratio":0.1,"shade":1,)"
    R"("note":"a\"\\\n\u0000é","lines":[{"sku":"x","count":2}],"by_name":{"a":1},)"
    R"("by_number":[[1,true]],"unique":[1,2],"two":[3,4],"both":[5,"b"],"wait":60,)"
    R"("at":"2030-01-31T12:00:00.250Z"})";

}  // namespace

TEST_CASE("every kind of field survives a round trip, and 64-bit integers stay exact") {
  CHECK(round_trip<everything>(complete) == complete);
  CHECK(round_trip<std::int64_t>("9007199254740993") == "9007199254740993");
  CHECK(round_trip<std::int64_t>("\"-9007199254740993\"") == "-9007199254740993");
  CHECK(round_trip<std::vector<bool>>("[true,\"false\"]") == "[true,false]");
}

TEST_CASE("a number that its field cannot hold exactly is refused") {
  for (const char* text :
       {"1.5", "1e-3", "1.0000000000000000000001", "1e19", "1e999999999", "\"1.\"", "\"1e\"",
        "9223372036854775808", "\"\"", "\"1 \"", "null", "true"})
    CHECK_MESSAGE(round_trip<std::int64_t>(text).starts_with(" must be an integer from -9"), text);
  CHECK(round_trip<std::uint8_t>("256") == " must be an integer from 0 to 255");
  CHECK(round_trip<std::uint64_t>("-1").starts_with(" must be an integer from 0"));
  CHECK(round_trip<std::uint64_t>("18446744073709551616").starts_with(" must be an integer"));
  for (const char* text : {"1e39", "\"nan\"", "\"inf\""})
    CHECK(round_trip<float>(text).starts_with(" must be a finite number"));
  CHECK(round_trip<double>("-1e309") ==
        " must be a finite number, of a magnitude up to 1.7976931348623157e+308");
  CHECK(round_trip<std::chrono::seconds>("1.5").starts_with(" must be an integer"));
}

TEST_CASE("a whole number is read exactly, however it is spelled") {
  CHECK(round_trip<std::vector<std::int64_t>>(
            R"([5.0, 1e3, 1.25E+2, 1200e-2, -0.0, 0e99, "5.0", "007", 9007199254740993.0,)"
            R"( -9.223372036854775808e18])") ==
        "[5,1000,125,12,0,0,5,7,9007199254740993,-9223372036854775808]");
  CHECK(round_trip<std::vector<std::uint64_t>>("[-0,18446744073709551615.00]") ==
        "[0,18446744073709551615]");
}

TEST_CASE("a real number gets the nearest value of its field's type") {
  CHECK(round_trip<std::vector<double>>(
            "[94.95886283158103,-0,5e-324,1e-400,-1e-400,100000000000000000000000]") ==
        "[94.95886283158103,-0,5e-324,0,-0,1e+23]");
  // By way of a double, the second one would be rounded twice and become 1.
  CHECK(round_trip<std::vector<float>>("[3.4028235e38,1.00000005960464477539062501,1e-60]") ==
        "[3.4028235e+38,1.0000001,0]");
  std::mt19937_64 random{1};
  int changed = 0;
  const auto check = [&changed](auto x) {
    std::string text;
    write_json(text, x);
    changed += std::isfinite(x) && round_trip<decltype(x)>(text) != text ? 1 : 0;
  };
  for (int n = 0; n < 5'000; ++n) {
    check(std::bit_cast<double>(random()));
    check(std::bit_cast<float>(static_cast<std::uint32_t>(random())));
    check(std::uniform_real_distribution{-180.0, 180.0}(random));
  }
  CHECK(changed == 0);
}

TEST_CASE("the numbers of a dead letter reach the operator exactly") {
  const std::string stored =
      row_value(std::tuple{94.95886283158103, std::nan(""), UINT64_MAX, INT64_MIN});
  CHECK(boost::json::serialize(parse_json_exactly(as_json(stored))) ==
        R"([9.495886283158103E1,"nan",18446744073709551615,-9223372036854775808])");
  CHECK(parse_json_exactly("[1,").is_null());
}

TEST_CASE("a byte order mark is skipped, and invalid JSON is reported with cause and position") {
  using numbers = std::vector<int>;
  CHECK(round_trip<numbers>("\xef\xbb\xbf[1]\r\n") == "[1]");
  CHECK(round_trip<numbers>("[1,\n \"é\",]") == "syntax error at line 2, column 6, before ']'");
  CHECK(round_trip<numbers>("[NaN]") == "syntax error at line 1, column 2, before 'NaN]'");
  CHECK(round_trip<numbers>("[1] x") == "extra data at line 1, column 5, before 'x'");
  CHECK(round_trip<numbers>("[1,") == "incomplete JSON at line 1, column 4");
  CHECK(round_trip<numbers>("[\"caf\xe9 au lait\"]").starts_with("it is not valid UTF-8; syntax"));
  CHECK(round_trip<numbers>({"\xff\xfe[\0]\0", 6}).starts_with("it is encoded as UTF-16"));
}

TEST_CASE("a time is accepted only if it can be written again") {
  using date = std::chrono::sys_time<std::chrono::milliseconds>;
  for (const char* text : {R"("9999-12-31T23:59:59.9999999-05:00")", R"("9999-12-31T23:59:60Z")",
                           R"("0000-01-01T00:00:00+01:00")"})
    CHECK(round_trip<date>(text) == " must be a time in the years 0 to 9999, also in UTC");
  CHECK(round_trip<date>(R"("9999-12-31T23:59:59.9999999Z")") == R"("9999-12-31T23:59:59.999Z")");
  CHECK(round_trip<date>(R"("0001-01-01T00:00:00+01:00")") == R"("0000-12-31T23:00:00Z")");
  CHECK(round_trip<date>(R"("2030-01-01T00:00:00-0130")") == R"("2030-01-01T01:30:00Z")");
  CHECK(round_trip<date>(R"("2030-01-01 01:00:00 01:00")") == R"("2030-01-01T00:00:00Z")");
  CHECK(round_trip<std::chrono::sys_time<std::chrono::duration<std::uint32_t>>>(
            R"("1969-01-01T00:00:00Z")") == " is too far from 1970 for this field");
}

TEST_CASE("a mistake names the field by its path") {
  using lines = std::map<std::string, std::vector<line>>;
  CHECK(round_trip<lines>(R"({"a":[{"sku":"x"}]})") == R"({"a":[{"sku":"x","count":1}]})");
  CHECK(round_trip<lines>(R"({"a":[{"sku":"x"},{}]})") == "a[1].sku is missing");
  CHECK(round_trip<lines>(R"({"a":[{"sku":7}]})") == "a[0].sku must be a string");
  CHECK(round_trip<lines>(R"({"a":[{"sku":"x","n":1}]})") == "a[0].n is unknown; use sku, count");
  CHECK(round_trip<std::set<int>>("[1,1]") == "[1] is a duplicate");
  CHECK(round_trip<std::array<int, 2>>("[1]") == " must have 2 elements");
}

TEST_CASE("times are RFC 3339, and are written in UTC") {
  CHECK(round_trip<instant>(R"("2030-01-01t00:30:00+01:00")") == R"("2029-12-31T23:30:00Z")");
  CHECK(round_trip<instant>(R"("1969-12-31T23:59:59.0000000019Z")") ==
        R"("1969-12-31T23:59:59.000000001Z")");
  CHECK(round_trip<std::chrono::sys_days>(R"("9999-12-31T12:00:00Z")") ==
        R"("9999-12-31T00:00:00Z")");
  CHECK(round_trip<instant>(R"("9999-01-01T00:00:00Z")") == " is too far from 1970 for this field");
  for (const char* text : {R"("2030-02-30T00:00:00Z")", R"("2030-01-01T24:00:00Z")", "0", R"("")",
                           R"("2030-01-01T00:00:00")", R"("2030-01-01T00:00:00.Z")"})
    CHECK_MESSAGE(round_trip<instant>(text).starts_with(" must be an RFC 3339 time"), text);
}

TEST_CASE("values that JSON cannot express are still written as valid JSON") {
  std::string text;
  write_json(text, std::tuple{std::nan(""), std::string{"a\xff"}, instant::min(),
                              std::chrono::sys_time<std::chrono::milliseconds>::max()});
  CHECK(text == "[null,\"a\xef\xbf\xbd\",\"1677-09-21T00:12:43.145224192Z\",null]");
}

TEST_CASE("a mutated body is either refused, or read to a value that is written stably") {
  std::mt19937 random{1};
  int accepted = 0, refused = 0;
  for (int n = 0; n < 5'000; ++n) {
    constexpr std::string_view letters = "0123456789-+.eETZ:,\"[]{}";
    std::string text{complete};
    text[random() % text.size()] = letters[random() % letters.size()];
    boost::system::error_code invalid;
    boost::json::parse(text, invalid);
    if (invalid) continue;
    const std::string first = round_trip<everything>(text);
    ++(first.starts_with('{') && first.ends_with('}') ? accepted : refused);
    if (first.starts_with("{\"low\"")) CHECK(round_trip<everything>(first) == first);
  }
  CHECK(accepted > 100);
  CHECK(refused > 100);
}

TEST_CASE("a parsed array of digits takes less than 20 times the memory of its text" *
          doctest::skip(!is_heap_measurable())) {
  std::string text = R"({"x":[0)";
  while (text.size() < 1'000'000) text += ",0";
  text += "]}";
  const std::size_t before = heap_bytes();
  json_document parsed;
  REQUIRE(parsed.parse(text, 32));
  CHECK(heap_bytes() - before < 20 * text.size());
}

TEST_CASE("a document has the values that Boost.JSON reads, also with repeated names") {
  std::string escaped;  // the parser delivers it in parts
  for (int i = 0; i < 5'000; ++i) escaped += R"(a\n)";
  for (const std::string& text : std::vector<std::string>{
           "-12", "0", " 1.5e+2 ", "null", R"([[],{},[[1,-0.5],{"":""}],true,null,"\u00e9",2E1])",
           R"({"a":[1,[2]],"b":1,"a":{"c":[3],"c":null},"b":"x","d":[4,5]})",
           "{\"" + escaped + "\":\"" + escaped + R"(","b":"c"})"})
    CHECK(coppice::detail::parse_json_exactly(text) == boost::json::parse(text));
}

TEST_CASE("of repeated names the last counts, in a struct, in a map and against an added member") {
  using counts = std::map<std::string, int>;
  CHECK(round_trip<counts>(R"({"b":"wrong","a":1,"\u0062":2,"a":3})") == R"({"a":3,"b":2})");
  CHECK(round_trip<counts>(R"({"z":"wrong","a":"wrong"})").starts_with("z must be an integer"));
  CHECK(round_trip<coppice::http::json_options>(
            R"({"depth":[[]],"ignore_unknown_fields":true,"depth":2})")
            .contains(R"("depth":2)"));

  json_document parsed;
  REQUIRE(parsed.parse(R"({"a":[1,{"b":0}],"b":1})", 32));
  parsed.set_member("a", "5");
  counts all;
  read_json(parsed.root(), all);
  CHECK(all == counts{{"a", 5}, {"b", 1}});
}
