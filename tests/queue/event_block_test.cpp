// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/number_set.hpp>
#include <coppice/runtime/queue/detail/event_block.hpp>

#include <doctest/doctest.h>

#include <random>
#include <set>
#include <string>

using namespace coppice::detail;

TEST_CASE("a block has its events, in whatever order they are wanted") {
  block_writer to;
  for (std::uint64_t n = 10; n < 30; n += 2)
    to.add({n, static_cast<std::uint32_t>(n * 7), 1'800'000'000, 3, std::string(n, 'x')});
  CHECK(to.count() == 10);
  block_reader from{std::make_shared<const std::string>(to.take())};
  CHECK(to.count() == 0);
  event_row row;
  for (const std::uint64_t n : {10u, 12u, 28u, 14u, 14u, 26u}) {
    REQUIRE(from.find(n, row));
    CHECK(row.number == n);
    CHECK(row.key == n * 7);
    CHECK(row.born == 1'800'000'000);
    CHECK(row.shape == 3);
    CHECK(row.body.size() == n);
  }
  CHECK_FALSE(from.find(9, row));
  CHECK_FALSE(from.find(11, row));
  CHECK_FALSE(from.find(30, row));
  CHECK(from.find(20, row));
}

TEST_CASE("a block that is cut anywhere has the events before") {
  block_writer to;
  for (std::uint64_t n = 1; n <= 5; ++n) to.add({n, 0, 0, 0, "hello"});
  const std::string whole = to.take();
  for (std::size_t size = 0; size < whole.size(); ++size) {
    block_reader from{std::make_shared<const std::string>(whole.substr(0, size))};
    event_row row;
    std::uint64_t seen = 0;
    while (from.next(row)) CHECK(row.number == ++seen);
    CHECK(seen == size / (whole.size() / 5));
  }
}

TEST_CASE("a set of numbers is one, however they come and go") {
  std::mt19937 random{3};
  number_set set;
  std::set<std::uint64_t> all;
  for (int step = 0; step < 20'000; ++step) {
    const std::uint64_t n = 1 + random() % 60;
    if (random() % 8) {
      set.add(n);
      all.insert(n);
    } else {
      const std::uint64_t to = n + random() % 10;
      set.remove(n, to);
      all.erase(all.lower_bound(n), all.upper_bound(to));
    }
    for (std::uint64_t i = 0; i <= 80; ++i) REQUIRE(set.has(i) == all.contains(i));
    for (std::size_t i = 1; i < set.ranges.size(); ++i)
      REQUIRE(set.ranges[i - 1].to + 1 < set.ranges[i].from);
  }
}
