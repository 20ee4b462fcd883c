// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/batch_queue_private.hpp>

#include <doctest/doctest.h>

#include <random>
#include <set>
#include <string>
#include <vector>

using namespace coppice;
using namespace coppice::store;

namespace {

/// The slots are the numbers of the requests.
using numbered_queue = batch_queue<int, int>;

change sized_change(std::size_t bytes) { return {"key", 0, std::string(bytes, 'x')}; }

}  // namespace

TEST_CASE("a read waits for an earlier change that did not fit into the batch") {
  numbered_queue queue{{.bytes = 1'000}};
  queue.add(look{"a"}, 0);
  queue.add(sized_change(600), 1);
  queue.add(sized_change(600), 2);
  queue.add(look{"key"}, 3);

  const auto* const first = queue.start_batch(8);
  CHECK(first->changes == std::vector{1});
  CHECK(first->looks == std::vector{0});
  const auto* const second = queue.start_batch(8);
  CHECK(second->changes == std::vector{2});
  CHECK(second->looks == std::vector{3});
}

TEST_CASE("a change beyond the largest request is invalid, and its key and rows count") {
  const numbered_queue queue{{.largest_request = 1'000}};
  CHECK(queue.check_size(sized_change(900)));
  CHECK(queue.check_size(sized_change(1'000)).error().code() == errc::invalid);
  CHECK_FALSE(queue.check_size(change{std::string(1'000, 'k'), 0, "v"}));
  CHECK_FALSE(queue.check_size(change{"k", 0, "v", false, std::vector<piece>(20, {"r", ""})}));
  CHECK_FALSE(queue.check_size(look{std::string(1'000, 'k')}));
}

TEST_CASE("every batch keeps its limits, and every read follows the changes before it") {
  for (unsigned seed = 1; seed <= 200; ++seed) {
    CAPTURE(seed);
    std::minstd_rand random{seed};
    const batch_limits limits{1 + random() % 4, 100 + random() % 900, random() % 2'000};
    numbered_queue queue{limits};
    std::set<int> unwritten, unread;
    int added = 0;
    const auto finish = [&] {
      const std::size_t asked = queue.in_flight().front().looks.size();
      const auto done = queue.finish_batch(random() % (asked + 1));
      const std::size_t requests = done.changes.size() + asked;
      REQUIRE((done.changes.size() <= limits.requests && asked <= limits.requests));
      REQUIRE((done.bytes <= limits.bytes || requests == 1));
      for (const int number : done.changes) {
        REQUIRE(number == *unwritten.begin());
        unwritten.erase(number);
      }
      for (const int number : done.looks) {
        REQUIRE((unwritten.empty() || *unwritten.begin() > number));
        REQUIRE(unread.erase(number) == 1);
      }
    };
    for (int step = 0; added < 100 || !unwritten.empty() || !unread.empty(); ++step) {
      REQUIRE(step < 10'000);
      const auto action = random() % 4;
      if (action == 0 && added < 100) {
        unwritten.insert(added);
        queue.add(sized_change(random() % 500), added++);
      } else if (action == 1 && added < 100) {
        unread.insert(added);
        queue.add(look{"key"}, added++);
      } else if (action == 2) {
        queue.start_batch(3);
      } else if (!queue.in_flight().empty()) {
        finish();
      }
    }
  }
}
