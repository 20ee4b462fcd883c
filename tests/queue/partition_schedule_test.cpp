// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/partition_schedule.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <random>
#include <set>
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
    const bool takes_turns = run % 2 == 1;
    partition_schedule book{takes_turns};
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
        std::set<std::uint64_t> deliverable;
        for (const auto& [n, key] : open) {
          const bool is_out = std::find(in_flight.begin(), in_flight.end(), n) != in_flight.end();
          bool waits = is_out || due[n] > now;
          for (const auto& [before, of] : open)
            waits = waits || (key != partition_schedule::no_key && before < n && of == key);
          if (!waits) deliverable.insert(n);
        }
        const auto got = book.take(now);
        REQUIRE(got.has_value() == !deliverable.empty());
        if (got) REQUIRE((takes_turns ? deliverable.contains(*got) : *got == *deliverable.begin()));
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

TEST_CASE("keys take turns while permits are rare, and the oldest event goes first while not") {
  for (const tick handling : {tick{0}, partition_schedule::turn_interval}) {
    partition_schedule book;
    for (std::uint32_t n = 1; n <= 9; ++n) book.add(n, (n + 2) / 3);
    std::string order;
    for (tick now = 1; const auto n = book.take(now); now += handling) {
      order += std::to_string(*n);
      book.end(*n);
    }
    CHECK(order == (handling == 0 ? "123456789" : "147258369"));
  }
}

TEST_CASE("a receiver gets its share, and only as many as it has accepted after it sheds") {
  constexpr std::uint32_t busy = 1, other = 2;
  partition_schedule book;
  for (std::uint64_t n = 1; n <= 6; ++n) book.add(n, partition_schedule::no_key, 0, 0, busy);
  book.add(7, partition_schedule::no_key, 0, 0, other);
  book.limit_receivers(3);
  CHECK(taken(book) == "1 2 3 7");
  for (const std::uint64_t shed : {2, 3}) {
    book.on_shed(shed, 0);
    book.retry_at(shed, 5'000);
  }
  CHECK(taken(book).empty());
  book.end(1);
  CHECK(taken(book) == "4");
}
