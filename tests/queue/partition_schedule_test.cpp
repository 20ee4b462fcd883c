// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/partition_schedule.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <random>
#include <string>
#include <vector>

using namespace coppice::detail;

namespace {

/// All that may be handed out now, which are in hand then.
std::string taken(partition_schedule& book, tick now = 0) {
  std::string all;
  while (const auto n = book.take(now)) all += (all.empty() ? "" : " ") + std::to_string(*n);
  return all;
}

}  // namespace

TEST_CASE("events of one key are handed out one after another, and hold up no others") {
  partition_schedule book;
  book.add(1, 7);
  book.add(2, 7);
  book.add(3, 8);
  book.add(4, partition_schedule::no_key);
  book.add(5, partition_schedule::no_key);
  CHECK(taken(book) == "1 3 4 5");
  book.end(3);
  CHECK(taken(book).empty());
  book.end(1);
  CHECK(taken(book) == "2");
  CHECK(book.in_flight() == 3);
}

TEST_CASE("one that has failed waits, and the next of its key behind it") {
  partition_schedule book;
  book.add(1, 7);
  book.add(2, 7);
  book.add(3, 8);
  CHECK(taken(book) == "1 3");
  book.retry_at(1, 50);
  CHECK(book.next_due() == 50);
  CHECK(book.awaiting_retry() == 1);
  CHECK(taken(book, 49).empty());
  CHECK(taken(book, 50) == "1");
  book.end(1);
  CHECK(taken(book, 50) == "2");
}

TEST_CASE("a lane hands out each event in the order of its key until it is over") {
  std::mt19937_64 random{5};
  for (int run = 0; run < 300; ++run) {
    partition_schedule book;
    std::map<std::uint64_t, std::uint32_t> open;  // and their keys
    std::vector<std::uint64_t> in_flight;
    std::map<std::uint64_t, tick> due;
    std::uint64_t next = 1;
    for (tick now = 1; now < 400; ++now) {
      if (random() % 2) {
        const auto key = static_cast<std::uint32_t>(random() % 4);
        if (now == 1 || random() % 5) book.add(next, key);
        else book.add(next, key, due[next] = now + 5);
        open[next++] = key;
      }
      if (random() % 2) {
        // The first that may go, by looking at all.
        std::uint64_t expected = 0;
        for (const auto& [n, key] : open) {
          const bool is_out = std::find(in_flight.begin(), in_flight.end(), n) != in_flight.end();
          bool waits = is_out || due[n] > now;
          for (const auto& [before, of] : open)
            waits = waits || (key != partition_schedule::no_key && before < n && of == key);
          if (!waits) {
            expected = n;
            break;
          }
        }
        const auto got = book.take(now);
        REQUIRE(got.value_or(0) == expected);
        if (got) in_flight.push_back(*got);
      }
      if (!in_flight.empty() && random() % 3) {
        const auto at =
            in_flight.begin() + static_cast<std::ptrdiff_t>(random() % in_flight.size());
        if (random() % 3) {
          book.end(*at);
          open.erase(*at);
        } else {
          book.retry_at(*at, due[*at] = now + static_cast<tick>(random() % 9) + 1);
        }
        in_flight.erase(at);
      }
      REQUIRE(book.size() == open.size());
      REQUIRE(book.in_flight() == in_flight.size());
    }
  }
}
