// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/orphan_reaper_private.hpp>

#include <doctest/doctest.h>

#include <sys/wait.h>
#include <unistd.h>

#include <chrono>

TEST_CASE("a process that may be the program's child keeps its exit status for a minute") {
  using coppice::detail::orphan_reaper;
  for (const bool leads_session : {false, true}) {
    const pid_t child = ::fork();
    REQUIRE(child >= 0);
    if (child == 0) ::_exit(leads_session && ::setsid() < 0 ? 1 : 0);
    const auto has_status = [child] {
      siginfo_t info{};
      return ::waitid(P_PID, static_cast<id_t>(child), &info, WEXITED | WNOWAIT) == 0;
    };
    REQUIRE(has_status());
    orphan_reaper reaper;
    const auto start = std::chrono::steady_clock::now();
    reaper.collect(start);
    reaper.collect(start + orphan_reaper::grace / 2);
    CHECK(has_status());
    reaper.collect(start + orphan_reaper::grace);
    CHECK_FALSE(has_status());
  }
}
