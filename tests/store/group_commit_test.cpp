// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/group_commit_private.hpp>

#include <doctest/doctest.h>

using namespace std::chrono_literals;
using coppice::store::group_commit;

namespace {

constexpr group_commit::clock::time_point began{1s};

}  // namespace

TEST_CASE("a single caller's transaction starts at once") {
  group_commit rule;
  CHECK(rule.time_to_wait(1, began) == 0s);
  rule.on_commit(1, 0, began, began + 400us);
  CHECK(rule.time_to_wait(1, began + 400us) == 0s);
}

TEST_CASE("a transaction waits for the previous one's callers, for half of its duration") {
  group_commit rule;
  rule.on_commit(6, 4, began, began + 400us);
  CHECK(rule.time_to_wait(9, began + 450us) == 150us);
  CHECK(rule.time_to_wait(10, began + 450us) == 0s);
  CHECK(rule.time_to_wait(9, began + 600us) == 0s);
}

TEST_CASE("a slow disk does not make a transaction wait longer than the limit") {
  group_commit rule;
  rule.on_commit(6, 4, began, began + 1s);
  CHECK(rule.time_to_wait(1, began + 1s) == group_commit::longest_wait);
}

TEST_CASE("transactions stop waiting for callers that come late, until a probe succeeds") {
  group_commit rule;
  const auto waits_after = [&rule](std::size_t changes, std::size_t waiting) {
    rule.on_commit(changes, waiting, began, began + 400us);
    return rule.time_to_wait(waiting, began + 400us) > 0s;
  };
  for (unsigned i = 0; i < group_commit::max_failures; ++i) CHECK(waits_after(5, 5));

  unsigned without_waiting = 0;
  while (without_waiting < 1'000 && !waits_after(5, 5)) ++without_waiting;

  CHECK(without_waiting == group_commit::probe_interval - 1);
  CHECK(waits_after(10, 0));
}

TEST_CASE("a pause replaces the waits that keep failing, unless callers are few") {
  group_commit rule;
  for (unsigned i = 0; i <= group_commit::max_failures; ++i) {
    CHECK(rule.time_to_pause(1, began + 400us) == 0s);
    rule.on_commit(6, 4, began, began + 400us);
  }
  CHECK(rule.time_to_pause(7, began + 450us) == 100us);
  CHECK(rule.time_to_pause(8, began + 450us) == 0s);
  CHECK(rule.time_to_pause(7, began + 1'150us) == 50us);
  CHECK(rule.time_to_pause(7, began + 1'200us) == 0s);
  rule.on_commit(2, 1, began, began + 400us);
  CHECK(rule.time_to_pause(1, began + 450us) == 0s);
}

TEST_CASE("a pause is short if callers are few, however long a transaction takes") {
  for (const auto& [callers, longest] : {std::pair{4U, 1ms}, {20U, 5ms}, {1'000U, 8ms}}) {
    group_commit rule;
    for (unsigned i = 0; i <= group_commit::max_failures; ++i)
      rule.on_commit(callers / 2, callers / 2, began, began + 1s);
    CHECK(rule.time_to_pause(1, began + 1s + longest - 1us) == 1us);
    CHECK(rule.time_to_pause(1, began + 1s + longest) == 0s);
  }
}

TEST_CASE("a transaction waits for half of the callers, for twice the previous one's duration") {
  group_commit rule;
  for (unsigned i = 0; i <= group_commit::max_failures; ++i)
    rule.on_commit(30, 10, began, began + 100us);

  CHECK(rule.time_to_fill(19, began + 150us) == 150us);
  CHECK(rule.time_to_fill(20, began + 150us) == 0s);
  CHECK(rule.time_to_fill(19, began + 300us) == 0s);

  rule.on_commit(30, 10, began, began + 1s);
  CHECK(rule.time_to_fill(1, began + 1s) == group_commit::longest_wait);
}

TEST_CASE("neither three callers nor a steady rate of independent ones wait for half of them") {
  group_commit rule;
  rule.on_commit(3, 0, began, began + 100us);
  CHECK(rule.time_to_fill(1, began + 100us) == 0s);
  rule.on_commit(50, 50, began, began + 100us);
  CHECK(rule.time_to_fill(50, began + 100us) == 0s);
}
