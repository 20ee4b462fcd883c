// SPDX-License-Identifier: BSD-3-Clause
#include "process.hpp"
#include "scratch.hpp"

#include <coppice/runtime/node/log/log_writer_private.hpp>

#include <pthread.h>
#include <unistd.h>

#include <string>

using namespace std::chrono_literals;
using coppice::detail::log_writer;

TEST_CASE("a full disk is told of once on standard error, and counted") {
  tools::process child{[] {
    log_writer log{"shop", "/dev/full"};
    for (int i = 0; i < 3; ++i) {
      if (!log.admit()) return 1;
      log.add("a record\n");
      log.flush();
    }
    return log.write_errors() >= 3 ? 0 : 2;
  }};
  CHECK(child.exit_code() == 0);
  CHECK(child.output() ==
        "shop: cannot write the log file /dev/full: No space left on device; retrying every "
        "second. Records that do not fit in the buffer are dropped and counted\n"
        "shop: the last 3 records of the log are lost\n");
}

TEST_CASE("standard error whose reader has gone does not end the process") {
  tools::process child{[] {
    int ends[2];
    if (::pipe(ends) != 0) return 1;
    ::dup2(ends[1], STDERR_FILENO);
    ::close(ends[0]);
    ::close(ends[1]);
    log_writer log{"shop", ""};
    if (log.admit()) log.add("a record\n");
    log.flush();
    return log.write_errors() > 0 ? 0 : 2;
  }};
  CHECK(child.exit_code() == 0);
}

TEST_CASE("a log file that was moved away is opened again when the log is told to") {
  const tools::scratch here;
  {
    log_writer log{"shop", here.path / "log"};
    REQUIRE(log.admit());
    log.add("one\n");
    log.flush();
    std::filesystem::rename(here.path / "log", here.path / "old");
    log.reopen();
    const auto until = std::chrono::steady_clock::now() + 30s;
    while (!std::filesystem::exists(here.path / "log") && std::chrono::steady_clock::now() < until)
      ::poll(nullptr, 0, 1);
    log.add("two\n");
  }
  CHECK(here.text("old") == "one\n");
  CHECK(here.text("log") == "two\n");
}

TEST_CASE("a log whose thread cannot be started writes in place") {
  const tools::scratch here;
  pthread_attr_t before, endless;
  REQUIRE(::pthread_getattr_default_np(&before) == 0);
  REQUIRE(::pthread_attr_init(&endless) == 0);
  REQUIRE(::pthread_attr_setstacksize(&endless, std::size_t{1} << 50) == 0);
  REQUIRE(::pthread_setattr_default_np(&endless) == 0);
  log_writer log{"shop", here.path / "log"};
  REQUIRE(::pthread_setattr_default_np(&before) == 0);
  REQUIRE(log.admit());
  log.add("a record\n");
  CHECK(here.text("log") == "a record\n");
  std::filesystem::rename(here.path / "log", here.path / "old");
  log.reopen();
  log.add("another one\n");
  CHECK(here.text("log") == "another one\n");
  ::pthread_attr_destroy(&before);
  ::pthread_attr_destroy(&endless);
}

// The last one: it leaves a thread behind, and the others fork.
TEST_CASE("records that nobody reads are dropped and counted, and who writes them never waits") {
  const tools::scratch here;
  tools::named_pipe pipe{here.path / "log"};
  log_writer log{"shop", here.path / "log"};
  const std::string record = std::string(1'023, 'x') + '\n';
  std::size_t added = 0;
  for (; log.admit(); ++added) log.add(record);
  for (int i = 0; i < 9; ++i) CHECK_FALSE(log.admit());
  CHECK(log.dropped() == 10);
  CHECK(added * record.size() >= log_writer::most_waiting);

  SUBCASE("the next one that gets through learns how many") {
    CHECK(pipe.read("\n", added));
    CHECK(log.admit() == 10);
    log.add("there is room again\n");
    CHECK(log.admit() == 0);
    CHECK(pipe.read("there is room again\n"));
  }
  SUBCASE("the end leaves them behind") {}
}
