// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/load/load_request.hpp>

#include <doctest/doctest.h>

using namespace coppice::command::load;

TEST_CASE("each {n} is replaced, and other braces are kept") {
  CHECK(with_number(R"({"id":{n},"k":"{n}{n}{m}{n"})", 12) == R"({"id":12,"k":"1212{m}{n"})");
  CHECK(with_number("", 1).empty());
}

TEST_CASE("requests use the URLs in turn, starting with the first") {
  const request_template requests{.urls = {"a/{n}", "b/{n}"}};
  CHECK(requests.expand(1).url == "a/1");
  CHECK(requests.expand(2).url == "b/2");
  CHECK(requests.expand(3).url == "a/3");
  CHECK(!requests.expand(1).body);
}

TEST_CASE("a header needs a name, a colon and a single line") {
  for (const std::string good : {"A: b", "A:", "X-{n}: {n}"})
    CHECK_MESSAGE(check_header(good), good);
  for (const std::string bad : {"", "A", ": b", "A b: c", "A: b\r\nC: d"})
    CHECK_MESSAGE(!check_header(bad), bad);
}

TEST_CASE("a retry goes to the next server that has the same path") {
  const request_template requests{.urls = {"http://a/x/{n}", "http://a/y", "http://b/x/{n}"}};
  CHECK(requests.expand(1, 1).url == "http://b/x/1");
  CHECK(requests.expand(1, 2).url == "http://a/x/1");
  CHECK(requests.expand(2, 1).url == "http://a/y");
}
