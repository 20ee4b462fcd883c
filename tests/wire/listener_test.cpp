// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/wire/listener_private.hpp>

#include <doctest/doctest.h>

#include <string>
#include <vector>

namespace {

coppice::wire::socket_address numeric_address(const std::string& host, const std::string& port) {
  return coppice::wire::look_up({.host = host, .port = port, .path = {}}, true).value().front();
}

}  // namespace

TEST_CASE("a listener on a name accepts at each of its addresses that this machine has") {
  boost::asio::io_context io;
  std::vector<coppice::unique_fd> accepted;
  coppice::wire::listener port{
      io,
      {.accepted = [&](int socket, const std::string&) { accepted.emplace_back(socket); },
       .report = [](const std::string& what) { FAIL(what); }}};
  std::vector<coppice::wire::socket_address> found;
  for (const char* const host : {"192.0.2.1", "127.0.0.2", "127.0.0.1", "127.0.0.1"})
    found.push_back(numeric_address(host, "0"));
  REQUIRE(port.open("name:0", found));
  port.run();
  const std::string number = port.address().substr(port.address().rfind(':') + 1);
  for (const char* const host : {"127.0.0.1", "127.0.0.2"}) {
    const coppice::unique_fd client{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    const coppice::wire::socket_address to = numeric_address(host, number);
    REQUIRE(::connect(client.get(), to.get(), to.length) == 0);
    io.run_one();
  }
  CHECK(accepted.size() == 2);
}
