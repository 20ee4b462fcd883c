// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/detail/balancer.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

using namespace coppice::detail;

namespace {

using candidates = std::vector<candidate>;

candidates some(std::mt19937_64& random) {
  candidates all(random() % 7);
  for (candidate& c : all)
    c = {static_cast<locality>(random() % 3), static_cast<condition>(random() % 3),
         static_cast<std::uint32_t>(random() % 4), static_cast<std::uint32_t>(random() % 4)};
  return all;
}

std::string text(const candidates& all) {
  std::string t;
  for (const candidate& c : all)
    t += std::string{" "} + "hza"[static_cast<int>(c.where)] + "wdo"[static_cast<int>(c.how)] +
         std::to_string(c.in_hand) + '/' + std::to_string(c.most);
  return t;
}

/// Empty, or the rule that the choice breaks. Says the rules once more, in another way.
std::string broken(const candidates& all, std::size_t chosen) {
  const auto may = [](const candidate& c) {
    return c.how != condition::out && (c.most == 0 || c.in_hand < c.most);
  };
  const bool any = std::any_of(all.begin(), all.end(), may);
  if (chosen == no_candidate) return any ? "somebody is free" : "";
  if (!any || chosen >= all.size() || !may(all[chosen])) return "it is not free";
  const candidate& it = all[chosen];
  candidates peers;
  for (const candidate& c : all) {
    if (!may(c)) continue;
    if (c.how == condition::healthy && it.how == condition::degraded) return "another one is well";
    if (c.how != it.how) continue;
    if (c.where < it.where) return "another one is nearer";
    if (c.where == it.where) peers.push_back(c);
  }
  const auto busier = std::count_if(peers.begin(), peers.end(),
                                    [&](const candidate& c) { return c.in_hand >= it.in_hand; });
  const bool in_order = it.where == locality::home && it.most > 0;
  if (!in_order && peers.size() > 1 && busier < 2) return "it is the busiest of several";
  return "";
}

}  // namespace

TEST_CASE("whoever is chosen is free, well if any is, and the nearest of those") {
  std::mt19937_64 random{1};
  for (int round = 0; round < 200'000; ++round) {
    const candidates all = some(random);
    const std::size_t chosen = choose(all, random());
    const std::string why = broken(all, chosen);
    if (why.empty()) continue;
    CAPTURE(text(all));
    CAPTURE(chosen);
    REQUIRE(why == "");
  }
}

TEST_CASE("copies at home with a limit are filled in their order") {
  candidates all(4);
  for (candidate& c : all) c.most = 2;
  std::vector<std::size_t> order;
  for (std::uint64_t chance = 0; chance < 9; ++chance) {
    order.push_back(choose(all, chance));
    if (order.back() != no_candidate) ++all[order.back()].in_hand;
  }
  CHECK(order == std::vector<std::size_t>{0, 0, 1, 1, 2, 2, 3, 3, no_candidate});
}

TEST_CASE("those with nothing to do are chosen equally often") {
  candidates all(4);
  all[1].how = condition::out;
  std::vector<int> times(all.size());
  std::mt19937_64 random{3};
  for (int round = 0; round < 30'000; ++round) ++times[choose(all, random())];
  CHECK(times[1] == 0);
  for (const std::size_t i : {0, 2, 3}) {
    CHECK(times[i] > 9'500);
    CHECK(times[i] < 10'500);
  }
}
