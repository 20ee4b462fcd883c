// SPDX-License-Identifier: BSD-3-Clause
// The test's own thread takes the parts of the workers and of the standby thread.
#include <coppice/actors/detail/io_poller_private.hpp>

#include <doctest/doctest.h>

#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

using coppice::detail::io_event;
using coppice::detail::io_poller;
using coppice::detail::io_source;

namespace {

struct counting_waiter final : coppice::detail::io_waiter {
  void on_ready(io_event) override { ++calls; }
  int calls = 0;
};

struct silent_workers final : coppice::detail::io_workers {
  void on_task(std::size_t) override {}
  bool defer(coppice::detail::io_task&) override { return false; }
};

struct polled_pair {
  polled_pair() {
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()) == 0);
    source.emplace(poller, ends[0]);
  }
  ~polled_pair() {
    source.reset();
    for (const int end : ends) ::close(end);
  }
  void arrive() const { REQUIRE(::write(ends[1], "x", 1) == 1); }
  /// Returns the number of calls so far.
  int work() {
    poller.poll();
    while (poller.run_next()) {
    }
    return waiter->calls;
  }

  silent_workers workers;
  io_poller poller{&workers};
  std::array<int, 2> ends{};
  std::optional<io_source> source;
  std::shared_ptr<counting_waiter> waiter = std::make_shared<counting_waiter>();
};

}  // namespace

TEST_CASE_FIXTURE(polled_pair, "a wait ends once, and only after a change") {
  source->wait(io_event::input, waiter);
  CHECK(work() == 0);
  arrive();
  CHECK(work() == 1);
  arrive();
  CHECK(work() == 1);
  source->on_exhausted(io_event::input, source->changes(io_event::input));
  source->wait(io_event::input, waiter);
  CHECK(work() == 1);
}

TEST_CASE_FIXTURE(polled_pair, "bytes that arrive during a short read are not missed") {
  const std::uint64_t before_read = source->changes(io_event::input);
  arrive();
  CHECK(work() == 0);
  source->on_exhausted(io_event::input, before_read);
  source->wait(io_event::input, waiter);
  CHECK(waiter->calls == 0);
  CHECK(work() == 1);
}

TEST_CASE_FIXTURE(polled_pair, "a costly task runs only on the standby thread") {
  source->set_costly(true);
  source->wait(io_event::input, waiter);
  arrive();
  CHECK(work() == 0);
  CHECK_FALSE(poller.needs_worker());
  poller.stand_by();
  CHECK(waiter->calls == 1);
}

TEST_CASE_FIXTURE(polled_pair, "the standby thread polls only when the workers neglect that") {
  source->wait(io_event::input, waiter);
  arrive();
  poller.stand_by();
  CHECK(waiter->calls == 0);
  poller.call_standby();
  CHECK(poller.stand_by());
  CHECK(waiter->calls == 1);
  CHECK(poller.stand_by());
  poller.poll();
  CHECK_FALSE(poller.stand_by());
}

TEST_CASE_FIXTURE(polled_pair, "a poll leaves an interrupt to the worker that waits") {
  REQUIRE(work() == 0);
  ::eventfd_write(poller.interrupter(), 1);
  CHECK(poller.poll() == 0);
  CHECK(poller.wait() == 0);  // it would not return otherwise
}

TEST_CASE_FIXTURE(polled_pair, "a closed poller keeps no waiter") {
  poller.post({waiter, io_event::posted});
  poller.close();
  poller.post({waiter, io_event::posted});
  CHECK(waiter.use_count() == 1);
  CHECK(work() == 0);
}

TEST_CASE_FIXTURE(polled_pair, "a source that cannot be registered does not wait for ever") {
  io_source twice{poller, ends[0]};
  CHECK(twice.failure() != 0);
  twice.wait(io_event::input, waiter);
  CHECK(work() == 1);
}
