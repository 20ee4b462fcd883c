// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/guest_turns_private.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <vector>

using coppice::detail::guest_turns;

namespace {

constexpr std::chrono::microseconds short_job = guest_turns::longest_turn;
constexpr std::chrono::microseconds long_job = short_job + std::chrono::microseconds{1};

/// How many batches go to the workers after one whose longest job took this time.
std::uint32_t skipped_after(guest_turns& turns, std::chrono::microseconds longest_job) {
  turns.on_batch(longest_job);
  std::uint32_t skipped = 0;
  while (!turns.takes_batch()) ++skipped;
  return skipped;
}

}  // namespace

TEST_CASE("a guest takes every batch of short jobs, also after a single long one") {
  guest_turns turns;
  CHECK(turns.takes_batch());
  for (int round = 0; round < 10; ++round) {
    for (int i = 0; i < 10; ++i) CHECK(skipped_after(turns, short_job) == 0);
    CHECK(skipped_after(turns, long_job) == 0);
  }
}

TEST_CASE("a guest leaves ever more batches to the workers while jobs are long") {
  guest_turns turns;
  std::vector<std::uint32_t> skipped(6);
  for (std::uint32_t& each : skipped) each = skipped_after(turns, long_job);
  CHECK(skipped == std::vector<std::uint32_t>{0, 3, 15, 63, 63, 63});
  CHECK(skipped_after(turns, short_job) == 0);
}

TEST_CASE("a guest also skips batches if only every second one has a long job") {
  guest_turns turns;
  for (int i = 0; i < 10; ++i) {
    (void)skipped_after(turns, long_job);
    (void)skipped_after(turns, short_job);
  }
  CHECK(skipped_after(turns, long_job) == guest_turns::max_skipped_batches / 2);
}
