// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/commit_state.hpp>

#include <doctest/doctest.h>

using coppice::detail::commit_state;
using action = commit_state::action;
using outcome = commit_state::outcome;
using phase = commit_state::phase;

namespace {

commit_state loaded(bool checks_reads) {
  commit_state commits{checks_reads};
  commits.on_loaded(7);
  return commits;
}

}  // namespace

TEST_CASE("changes during a commit go into the next one, and output waits for both") {
  commit_state commits = loaded(false);
  commits.on_changed();
  REQUIRE(commits.next(true) == action::write);
  commits.begin(phase::writing);
  commits.on_changed();
  CHECK(commits.next(true) == action::wait);
  CHECK(commits.on_reply(8) == outcome::written);
  CHECK_FALSE(commits.is_committed());
  REQUIRE(commits.next(true) == action::write);
  commits.begin(phase::deleting);
  CHECK(commits.on_reply(9) == outcome::written);
  CHECK(commits.version() == 0);
  CHECK(commits.next(true) == action::release);
}

TEST_CASE("read-only output needs a version check only if other nodes write") {
  CHECK(loaded(false).next(true) == action::release);
  CHECK(loaded(true).next(false) == action::release);
  commit_state commits = loaded(true);
  REQUIRE(commits.next(true) == action::check);
  commits.begin(phase::checking);
  CHECK(commits.is_committed());
  CHECK(commits.on_reply(1) == outcome::checked);
  CHECK(commits.version() == 7);
}

TEST_CASE("a full disk blocks input until the retried commit succeeds") {
  commit_state commits = loaded(false);
  commits.on_changed();
  commits.begin(phase::writing);
  commits.on_disk_full();
  CHECK(commits.next(true) == action::wait);
  commits.on_backoff_over();
  REQUIRE(commits.next(true) == action::write);
  commits.begin(phase::writing);
  CHECK(commits.is_congested());
  commits.on_reply(8);
  CHECK_FALSE(commits.is_congested());
}

TEST_CASE("input is blocked when too many turns wait for the next commit") {
  commit_state commits = loaded(false);
  commits.begin(phase::writing);
  for (std::uint32_t n = 1; n < commit_state::max_waiting_turns; ++n) commits.on_turn_ended();
  CHECK_FALSE(commits.is_congested());
  commits.on_turn_ended();
  CHECK(commits.is_congested());
}

TEST_CASE("draining blocks input until the turns that have ended are committed") {
  commit_state commits = loaded(false);
  commits.begin(phase::writing);
  commits.on_changed();
  commits.drain();
  commits.on_reply(8);
  CHECK(commits.is_congested());
  SUBCASE("by the next commit") {
    commits.begin(phase::writing);
    commits.on_reply(9);
  }
  SUBCASE("or released without one") { commits.on_released(); }
  CHECK_FALSE(commits.is_congested());
}

TEST_CASE("a rejected version is a conflict, except in the cleanup of a stopping actor") {
  commit_state commits = loaded(true);
  bool cleanup = false;
  SUBCASE("a change") { commits.on_changed(); }
  SUBCASE("a cleanup") {
    commits.on_cleanup();
    cleanup = true;
  }
  commits.begin(phase::writing);
  CHECK((commits.on_reply(0) == outcome::conflict) != cleanup);
  CHECK(commits.is_idle(false) == cleanup);
}

TEST_CASE("a failed incarnation neither commits nor releases") {
  commit_state commits = loaded(false);
  commits.on_failure();
  CHECK(commits.next(true) == action::wait);
  commits.on_changed();
  CHECK(commits.next(true) == action::wait);
}

TEST_CASE("an incarnation that fails before its record arrives has not loaded it") {
  commit_state commits{true};
  commits.on_failure();
  CHECK_FALSE(commits.is_loaded());
}

TEST_CASE("only a write that is due can gather further turns, and not a full one") {
  commit_state commits = loaded(true);
  CHECK_FALSE(commits.try_gathering());
  commits.on_changed();
  REQUIRE(commits.try_gathering());
  CHECK_FALSE(commits.try_gathering());
  CHECK(commits.next(true) == action::wait);
  CHECK_FALSE(commits.is_idle(false));
  commits.on_gathered();
  commits.on_commit_full();
  CHECK_FALSE(commits.try_gathering());
  CHECK(commits.next(true) == action::write);
}

TEST_CASE("large messages that wait for a commit stop the intake") {
  coppice::detail::commit_state state{true};
  for (int round = 0; round < 2; ++round) {
    int turns = 0;
    for (; !state.is_congested(); ++turns) state.on_turn_ended(1'024, 65'536);
    CHECK(turns == 64);
    state.on_released();
  }
}
