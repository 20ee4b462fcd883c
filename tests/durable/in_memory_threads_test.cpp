// SPDX-License-Identifier: BSD-3-Clause
// The group and its in-memory actors exchange states and checkpoints on many threads.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/memory/in_memory_groups_private.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/supervision/in_memory.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <array>
#include <chrono>
#include <string>
#include <thread>
#include <vector>

using namespace std::chrono_literals;

namespace {

struct tally {
  int count = 0;
};
struct add {
  std::string id;
  int amount = 0;
  bool restarts = false;
  static constexpr auto key = &add::id;
  using reply = tally;
};
class counter : public coppice::in_memory<tally, add> {
 public:
  tally on(const add& x) {
    change().count += x.amount;
    if (x.restarts) stop();
    return state();
  }
};

constexpr int keys = 16, rounds = 50, callers = 3;

/// Returns how many requests have failed.
int add_to_all(coppice::system& home, const coppice::ref<add>& counters) {
  coppice::outside here{home};
  int failures = 0;
  for (int round = 0; round < rounds; ++round)
    for (int key = 0; key < keys; ++key)
      failures += here.ask(counters, add{std::to_string(key), 1, round % 10 == 0}, 60s) ? 0 : 1;
  return failures;
}

}  // namespace

TEST_CASE("in-memory actors lose no change while they restart and are checkpointed on threads") {
  coppice::system home{{.workers = 4}};
  coppice::store::address store = home.spawn<coppice::store::memory_engine>({.id = "store"});
  coppice::detail::core& core = coppice::detail::core_of(home);
  coppice::detail::durable_registry::of(core).open_store = [&store] { return store; };
  coppice::detail::serve_in_memory_groups(core);

  for (int life = 1; life <= 2; ++life) {
    coppice::ref<add> counters;
    coppice::supervised_tree site{home, "site", [&counters](coppice::children& top) {
                                    counters =
                                        top.keyed<counter>({.id = "counters", .checkpoint = 10ms});
                                  }};
    REQUIRE(site.wait_until_up(60s));
    std::array<int, callers> failures{};
    {
      std::vector<std::jthread> threads;
      threads.reserve(callers);
      for (int& each : failures) threads.emplace_back([&] { each = add_to_all(home, counters); });
    }
    CHECK(failures == std::array<int, callers>{});
    coppice::outside here{home};
    for (int key = 0; key < keys; ++key)
      CHECK(here.ask(counters, add{std::to_string(key)}, 60s).value().count ==
            life * rounds * callers);
    REQUIRE(site.stop(60s));
  }
}
