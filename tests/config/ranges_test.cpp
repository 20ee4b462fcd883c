// SPDX-License-Identifier: BSD-3-Clause
#include "tools.hpp"

#include <coppice/runtime/config/keys.hpp>

#include <doctest/doctest.h>

#include <string>

using namespace coppice;

namespace {

std::string range_entry(const std::string& count, const std::string& name = "worker-{n}",
                        const std::string& address = "127.0.0.1:{7200+n}") {
  return "[[node]]\nname = \"" + name + "\"\naddress = \"" + address + "\"\n" +
         (count.empty() ? "" : "count = " + count + '\n');
}

/// The file must have exactly one mistake, however many nodes share it.
void check_one_mistake(const std::string& entries, const std::string& expected) {
  const std::string text = tools::said(tools::parse(tools::small_file(entries)));
  CAPTURE(entries);
  CHECK_MESSAGE(text.find(expected) != std::string::npos, text);
  CHECK_MESSAGE(text.find('\n') == std::string::npos, text);
}

}  // namespace

TEST_CASE("a range becomes one node for each number, and those beyond min are optional") {
  const std::string count{detail::key_at("node.count").example};
  const auto read =
      tools::parse(tools::small_file(range_entry(count) +
                                     "http = \"127.0.0.1:{n+8200}\"\nroles = [\"work\"]\n"
                                     "arguments = [\"{n}{n}\", '{\"a\":{n}}', \"{m} {n\"]\n"));
  REQUIRE_MESSAGE(read, tools::said(read));
  REQUIRE(read->nodes.size() == 33);
  const node_config& last = read->nodes.back();
  CHECK(last.name == "worker-31");
  CHECK(last.address == "127.0.0.1:7231");
  CHECK(last.http == "127.0.0.1:8231");
  CHECK(last.roles == std::vector<std::string>{"work"});
  CHECK(last.arguments == std::vector<std::string>{"3131", "{\"a\":31}", "{m} {n"});
  CHECK(last.range == "worker");
  CHECK(last.index == 31);
  CHECK(read->nodes.front().range.empty());
  for (std::size_t i = 0; i < read->nodes.size(); ++i)
    CHECK(read->nodes[i].is_optional() == (i >= 3));
}

TEST_CASE("nodes agree on a range as on the same nodes listed one by one, whatever its min") {
  const auto digest_of = [](const std::string& entries) {
    return digest(tools::parse(tools::small_file(entries)).value());
  };
  const std::uint64_t listed = digest_of(range_entry("", "worker-0", "127.0.0.1:7200") +
                                         range_entry("", "worker-1", "127.0.0.1:7201"));
  CHECK(digest_of(range_entry("2")) == listed);
  CHECK(digest_of(range_entry("{ min = 0, max = 2 }")) == listed);
  CHECK(digest_of(range_entry("3")) != listed);
}

TEST_CASE("a mistake in a range is reported once, with what to do") {
  for (const char* count : {"0", "257", "-1", "\"3\"", "{ min = 3, max = 2 }", "{ max = 2 }",
                            "{ min = 1, max = 2, step = 1 }", "{ min = 1.0, max = 2 }", "[1, 2]"})
    check_one_mistake(range_entry(count), "node.count is invalid; expected { min = 2, max = 32 }");
  check_one_mistake(range_entry("\"3\""), ": write 3");
  check_one_mistake(range_entry("4", "worker"), "for all nodes of the range; expected {n}");
  check_one_mistake(range_entry("4", "worker-{n}", "127.0.0.1:7200"), "a sum such as {7200+n}");
  check_one_mistake(range_entry("", "worker-{n}", "127.0.0.1:7200"), "node.count is missing");
  check_one_mistake(range_entry("9", "worker-{n}", "127.0.0.1:{65530+n}"), "65536");
  check_one_mistake(range_entry("9", "worker-{n}", "127.0.0.1:{7100+n}"), "listens already");
  check_one_mistake(range_entry("9") + "colour = 1\n", "no key \"colour\"");
  check_one_mistake(range_entry("256"), "makes 257 nodes in all; expected at most 256");
  check_one_mistake(range_entry("2", "alpha-{n}"), "names the range in commands");
  check_one_mistake(range_entry("2", "{n}"), "names the range in commands");
}

TEST_CASE("a cluster needs one node that must run") {
  const std::string head = "[cluster]\nname = \"shop\"\n[tls]\ninsecure = true\n";
  CHECK(tools::parse(head + range_entry("{ min = 1, max = 256 }")));
  CHECK(tools::said(tools::parse(head + range_entry("{ min = 0, max = 2 }")))
            .find("expected a min of at least 1") != std::string::npos);
}

TEST_CASE("the names of optional nodes are not looked up for warnings") {
  const auto read = tools::parse("[cluster]\nname = \"shop\"\n[tls]\ninsecure = true\n" +
                                 range_entry("{ min = 2, max = 32 }", "w{n}", "w{n}.shop:7100"));
  REQUIRE_MESSAGE(read, tools::said(read));
  std::vector<std::string> asked;
  config_warnings(*read, [&asked](const std::string& host) {
    asked.push_back(host);
    return std::vector<std::string>{};
  });
  CHECK(asked == std::vector<std::string>{"w0.shop", "w1.shop"});
}

TEST_CASE("a placeholder may contain spaces, and other arithmetic on n is reported in any key") {
  const auto read = tools::parse(tools::small_file(
      range_entry("2", "worker-{ n }", "127.0.0.1:{7200 + n}") +
      "arguments = [\"{8080 + n}\", \"{ n\\t+ 1 }\", \"${N}\", \"{name}\", \"{1 + 2}\"]\n"));
  REQUIRE_MESSAGE(read, tools::said(read));
  CHECK(read->nodes.back().range == "worker");
  CHECK(read->nodes.back().address == "127.0.0.1:7201");
  CHECK(read->nodes.back().arguments ==
        std::vector<std::string>{"8081", "2", "${N}", "{name}", "{1 + 2}"});
  for (const std::string formula :
       {"{N}", "{8080-n}", "{8080+2*n}", "{80 80+n}", "{8_080+n}", "{99999999999+n}"})
    check_one_mistake(range_entry("2") + "arguments = [\"--port=" + formula + "\"]\n",
                      "node.arguments contains \"" + formula + "\", which is not a placeholder");
  check_one_mistake(range_entry("2") + "program = \"shop-{n%2}\"\n", "node.program contains");
  check_one_mistake(range_entry("2", "worker-{n}", "127.0.0.1:{7200+2*n}"), "not a placeholder");
}
