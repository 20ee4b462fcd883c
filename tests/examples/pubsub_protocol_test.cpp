// SPDX-License-Identifier: BSD-3-Clause
#include "pubsub/protocol.hpp"

#include <doctest/doctest.h>

#include <string>
#include <vector>

TEST_CASE("one finder finds each command, however it is split") {
  using words = std::vector<std::string>;
  const std::vector<std::pair<std::string, words>> commands{
      {"*3\r\n$3\r\nSET\r\n$0\r\n\r\n$4\r\n\r\n*1\r\n", {"SET", "", "\r\n*1"}},
      {"GET  a\r\n", {"GET", "a"}},
      {"*0\r\n", {}},
      {"\n", {}}};
  pubsub::command_finder find;
  for (std::size_t step = 1; step < 40; ++step)
    for (const auto& each : commands) {
      const std::string& bytes = each.first;
      for (std::size_t size = step; size < bytes.size(); size += step)
        REQUIRE(find(bytes.substr(0, size)).value() == 0);
      REQUIRE(find(bytes + "*1\r\n").value() == bytes.size());
      CHECK(pubsub::decode(bytes) == each.second);
    }
}

TEST_CASE("a finder does not read again what it has checked") {
  std::string array = "*100\r\n";
  for (int i = 0; i < 100; ++i) array += "$1\r\nx\r\n";
  for (std::string bytes : {array, std::string(500, 'x') + '\n'}) {
    pubsub::command_finder find;
    for (std::size_t size = 1; size < bytes.size(); ++size) {
      if (size > 10) bytes[size - 10] = '\n';  // would end a line, and break an array
      REQUIRE(find(bytes.substr(0, size)).value() == 0);
    }
    CHECK(find(bytes).value() == bytes.size());
  }
}

TEST_CASE("a finder rejects a malformed array") {
  for (const std::string bytes : {"*\r\n", "*-1\r\n", "*1x\r\n", "*4294967296\r\n", "*000000000000",
                                  "*1\r\n\r\n", "*1\r\n:1\r\n", "*1\r\n$1\r\nab\r\n"}) {
    CAPTURE(bytes);
    CHECK_FALSE(pubsub::command_finder{}(bytes));
  }
}
