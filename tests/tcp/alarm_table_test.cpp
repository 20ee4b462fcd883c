// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/alarm_table_private.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <thread>

namespace {

using alarms = coppice::detail::alarm_table<int, std::int64_t>;

std::set<int> ids_of(const alarms::owners& owners) {
  std::set<int> ids;
  for (const std::shared_ptr<int>& owner : owners) ids.insert(*owner);
  return ids;
}

}  // namespace

TEST_CASE("an alarm table finds exactly the due owners, however their deadlines move") {
  struct entry {
    alarms::alarm alarm;
    std::int64_t at = 0;
  };
  std::seed_seq seed{96};
  std::mt19937 random{seed};
  const auto below = [&](std::size_t end) { return static_cast<std::int64_t>(random() % end); };
  alarms table;
  std::map<int, entry> model;
  for (int step = 1; step <= 20'000; ++step) {
    const std::int64_t now = step / 4, action = below(10);
    if (action < 2 || model.empty()) model[step] = {table.add(std::make_shared<int>(step))};
    const auto chosen = std::next(model.begin(), below(model.size()));
    if (action < 2 && model.size() > 300) {
      REQUIRE(*table.remove(chosen->second.alarm) == chosen->first);
      model.erase(chosen);
    } else if (action < 9) {
      chosen->second.alarm.set(chosen->second.at = now + below(2'000));
    } else {
      std::set<int> expected;
      for (const auto& [id, x] : model)
        if (x.at <= now) expected.insert(id);
      REQUIRE(ids_of(table.due(now)) == expected);
      for (const int id : expected) model[id].alarm.set(model[id].at = now + 1'000 + below(1'000));
    }
  }
  CHECK(table.size() == model.size());
  CHECK(table.all().size() == model.size());
}

TEST_CASE("an alarm that is set during a search is found by the next one" *
          doctest::test_suite("real_time")) {
  constexpr int rounds = 20'000;
  alarms table;
  const alarms::alarm alarm = table.add(std::make_shared<int>(1));
  std::atomic<bool> is_done{false};
  std::thread searcher{[&] {
    while (!is_done) {
      table.due(10);
      std::this_thread::yield();
    }
  }};
  int found = 0;
  for (int round = 0; round < rounds; ++round) {
    alarm.set(20);
    alarm.set(10);
    found += static_cast<int>(table.due(10).size());
  }
  is_done = true;
  searcher.join();
  CHECK(found == rounds);
}
