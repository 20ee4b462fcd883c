// SPDX-License-Identifier: BSD-3-Clause
// What systemd is told of a node, on a socket as it has one.
#include <coppice/runtime/node/node.hpp>

#include <doctest/doctest.h>

#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cstdlib>
#include <string>

#include "eventually.hpp"
#include "process.hpp"
#include "scratch.hpp"

using namespace std::chrono_literals;

namespace {

/// Hears datagrams at a path.
class manager {
 public:
  explicit manager(const std::string& path) : socket_(::socket(AF_UNIX, SOCK_DGRAM, 0)) {
    sockaddr_un at{};
    at.sun_family = AF_UNIX;
    path.copy(at.sun_path, sizeof at.sun_path - 1);
    REQUIRE(::bind(socket_, reinterpret_cast<sockaddr*>(&at), sizeof at) == 0);
  }
  ~manager() { ::close(socket_); }
  std::string next(int ms = 20'000) const {
    pollfd one{socket_, POLLIN, 0};
    if (::poll(&one, 1, ms) != 1) return "nothing";
    std::array<char, 1'000> text{};
    return {text.data(), static_cast<std::size_t>(::read(socket_, text.data(), text.size()))};
  }

 private:
  const int socket_;
};

struct block {};
class blocker : public coppice::actor<block> {
 public:
  void started() { send_after(300ms, block{}); }
  void on(const block&) { std::this_thread::sleep_for(60s); }
};

}  // namespace

TEST_CASE("a node tells its service manager that it is up, lives, and stops") {
  const tools::scratch here;
  const std::string path = here.path / "notify";
  const manager heard{path};
  ::setenv("NOTIFY_SOCKET", path.c_str(), 1);
  ::setenv("WATCHDOG_USEC", "300000", 1);
  tools::process node{[] {
    char name[] = "shop";
    char* arguments[] = {name, nullptr};
    return coppice::run(1, arguments, [](coppice::children&) {
      if (std::getenv("NOTIFY_SOCKET")) std::_Exit(7);  // nobody below is to speak for it
    });
  }};
  ::unsetenv("NOTIFY_SOCKET");
  ::unsetenv("WATCHDOG_USEC");
  int ready = 0, beats = 0;
  while (ready == 0 || beats < 4) {
    const std::string text = heard.next();
    REQUIRE(text != "nothing");
    ready += text == "READY=1\nSTATUS=shop is up";
    beats += text == "WATCHDOG=1";
  }
  CHECK(ready == 1);
  node.signal(SIGTERM);
  std::string last;
  while ((last = heard.next()) == "WATCHDOG=1") continue;
  CHECK(last.starts_with("STOPPING=1\nSTATUS=stopping\n"));
  CHECK(node.exit_code() == 0);
}

TEST_CASE("a stopping node extends its service manager's timeout once, before `before_stop`") {
  const tools::scratch here;
  const std::string path = here.path / "notify";
  const manager heard{path};
  ::setenv("NOTIFY_SOCKET", path.c_str(), 1);
  tools::process node{[&here] {
    coppice::program shop{"shop", ""};
    shop.node().stop_deadline = 10min;
    shop.before_stop([&here](coppice::node&) {
      return tools::eventually([&here] { return exists(here.path / "heard"); }) ? 0 : 1;
    });
    char name[] = "shop";
    char* arguments[] = {name, nullptr};
    return shop.run(1, arguments, [](coppice::children&) {});
  }};
  ::unsetenv("NOTIFY_SOCKET");
  REQUIRE(heard.next().starts_with("READY=1"));
  node.signal(SIGTERM);
  const std::string text = heard.next(),
                    start = "STOPPING=1\nSTATUS=stopping\nEXTEND_TIMEOUT_USEC=";
  create_directory(here.path / "heard");
  REQUIRE(text.starts_with(start));
  const std::chrono::microseconds extension{std::stoll(text.substr(start.size()))};
  CHECK(extension > 9min);
  CHECK(extension <= 10min + 10s);
  CHECK(node.exit_code() == 0);
  CHECK(heard.next(0) == "nothing");
}

TEST_CASE("a node whose workers are all stuck does not say that it lives") {
  const tools::scratch here;
  const std::string path = here.path / "notify";
  const manager heard{path};
  ::setenv("NOTIFY_SOCKET", path.c_str(), 1);
  ::setenv("WATCHDOG_USEC", "300000", 1);
  tools::process node{[] {
    coppice::program shop{"shop", ""};
    shop.node().spare_workers = 0;
    shop.node().stuck_limit = 300ms;
    char name[] = "shop", option[] = "--workers", one[] = "1";
    char* arguments[] = {name, option, one, nullptr};
    return shop.run(3, arguments, [](coppice::children& all) { all.add<blocker>("blocker"); });
  }};
  ::unsetenv("NOTIFY_SOCKET");
  ::unsetenv("WATCHDOG_USEC");
  // The deadline is shorter than the time for which the worker is blocked.
  const auto deadline = std::chrono::steady_clock::now() + 30s;
  int beats = 0;
  for (std::string text; (text = heard.next(beats == 0 ? 20'000 : 2'000)) != "nothing";) {
    beats += text == "WATCHDOG=1";
    REQUIRE(std::chrono::steady_clock::now() < deadline);
  }
  CHECK(beats > 0);
  node.signal(SIGKILL);
  CHECK(node.exit_code() == -2);  // ended by a signal: the silent node had not exited
}
