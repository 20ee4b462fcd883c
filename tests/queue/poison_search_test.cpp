// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/poison_search.hpp>

#include <coppice/runtime/queue/detail/blame_token.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <cstdint>
#include <vector>

using namespace coppice::detail;

TEST_CASE("the poison search polls for a release note until it comes or its time is over") {
  std::uint64_t alone = 0;
  std::vector<queue_suspect> listed{{1}};
  poison_search search{alone, listed};
  CHECK_FALSE(search.awaits_note(100));
  search.on_crash(77, 5, 5, 100);
  CHECK(search.awaits_note(100 + poison_search::note_wait_ms));
  CHECK_FALSE(search.awaits_note(101 + poison_search::note_wait_ms));
  CHECK(search.begin_note_read(100));
  CHECK_FALSE(search.begin_note_read(search.next_note_read() - 1));
  CHECK(search.begin_note_read(search.next_note_read()));

  search.on_released(76);  // an earlier owner
  CHECK(search.predecessor() == 77);
  CHECK(search.is_listed(1));
  search.on_released(77);
  CHECK(search.predecessor() == 0);
  CHECK_FALSE(search.is_active());
}

TEST_CASE("one suspect on a node holds the blame token, and the others wait for its release") {
  std::atomic<bool> is_taken{false};
  blame_token first{is_taken}, second{is_taken};
  REQUIRE(first.acquire(1));
  CHECK_FALSE(second.acquire(1));
  second.release(second.holder());
  second.release(1);
  first.release(2);
  CHECK(second.take_waiting().empty());
  CHECK(second.has_waiting());

  first.release(1);
  CHECK(second.take_waiting() == std::vector<std::uint64_t>{1});
  CHECK_FALSE(second.has_waiting());
  CHECK(second.acquire(1));
}
