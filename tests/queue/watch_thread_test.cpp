// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/rabbitmq/watch_thread_private.hpp>

#include <doctest/doctest.h>

#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <future>
#include <memory>

using namespace std::chrono_literals;

// A queue's broker actor shares its connection with its next incarnation.
TEST_CASE("a stopped watch releases its callback, and works again for the next socket") {
  std::array<int, 2> ends{};
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) == 0);
  coppice::detail::watch_thread watch;
  const auto actor = std::make_shared<int>();
  watch.watch(ends[0]);
  watch.wait([actor] {});
  watch.stop();
  CHECK(actor.use_count() == 1);

  std::promise<void> readable;
  const std::future<void> woken = readable.get_future();
  watch.watch(ends[0]);
  watch.wait([&readable] { readable.set_value(); });
  REQUIRE(::write(ends[1], "x", 1) == 1);
  CHECK(woken.wait_for(60s) == std::future_status::ready);
  watch.stop();
  for (const int end : ends) ::close(end);
}
