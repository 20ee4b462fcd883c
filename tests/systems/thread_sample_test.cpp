// SPDX-License-Identifier: BSD-3-Clause
// Taking a handler's stack trace must not change the result of its system call, on any processor.
#include <coppice/actors/outside.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/runtime/crash/thread_sample_private.hpp>

#include <doctest/doctest.h>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <future>
#include <string>

#include "eventually.hpp"
#include "skip.hpp"

using namespace coppice;

namespace {

struct block {
  std::function<void()> call;
};
class blocker : public actor<block> {
 public:
  void on(const block& x) { x.call(); }
};

bool is_blocked(int thread) {
  std::ifstream file{"/proc/self/task/" + std::to_string(thread) + "/syscall"};
  int number = -1;
  return file >> number && number >= 0;
}

bool receive_byte(int socket) {
  char byte = 0;
  return ::recv(socket, &byte, 1, 0) == 1;
}

struct sampled_call {
  bool has_succeeded = false;
  bool has_trace = false;
};

/// Samples a handler while it waits for a socket, and then makes the socket readable.
sampled_call sample_during(bool (*wait)(int socket)) {
  std::array<int, 2> sockets{};
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM, 0, sockets.data()) == 0);
  detail::stalled_handler handler;
  std::atomic<bool> has_begun{false};
  std::promise<bool> succeeded;
  std::future<bool> outcome = succeeded.get_future();
  coppice::system home{{.workers = 1}};
  const auto blocked = home.spawn<blocker>({.id = "blocker"});
  const auto call = [&] {
    const detail::cell* const running = detail::this_worker.running;
    handler = {{}, ::gettid(), running, running->handled()};
    has_begun = true;
    succeeded.set_value(wait(sockets[0]));
  };
  outside{home}.send(blocked, block{call});
  CHECK(tools::eventually([&] { return has_begun && is_blocked(handler.thread); }));
  const bool has_trace = detail::sample_thread(handler).has_value();
  CHECK(::write(sockets[1], "x", 1) == 1);
  const sampled_call result{outcome.get(), has_trace};
  for (const int each : sockets) ::close(each);
  return result;
}

}  // namespace

TEST_CASE("sampling does not make a poll fail") {
  CHECK(sample_during([](int socket) {
          pollfd wanted{socket, POLLIN, 0};
          return ::poll(&wanted, 1, -1) == 1;
        }).has_succeeded);
}

TEST_CASE("sampling does not make a read with a timeout fail") {
  CHECK(sample_during([](int socket) {
          const timeval hour{3'600, 0};
          ::setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &hour, sizeof hour);
          return receive_byte(socket);
        }).has_succeeded);
}

TEST_CASE("a handler in a read without a timeout is sampled") {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): nothing changes the environment
  if (std::getenv("COPPICE_EMULATOR"))
    return skip_test("/proc shows the emulator's system calls, which have other numbers");
  const sampled_call call = sample_during(&receive_byte);
  CHECK(call.has_succeeded);
#if !defined(UNDER_THREAD_SANITIZER)  // which defers the signal's handler until the read returns
  CHECK(call.has_trace);
#endif
}
