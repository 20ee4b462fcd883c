// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/pager_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <random>
#include <string>
#include <vector>

TEST_CASE("paging through etcd returns each key once and makes etcd count each a few times") {
  std::mt19937 random{1};
  std::function<std::string(int)> key;
  SUBCASE("decimal numbers") {
    key = [](int i) { return "s/pages/" + std::to_string(i); };
  }
  SUBCASE("random bytes") {
    key = [&](int) {
      std::string bytes(random() % 20, '\0');
      for (char& c : bytes) c = static_cast<char>(random());
      return bytes;
    };
  }
  for (const int groups : {7, 300})
    SUBCASE((std::to_string(groups) + " groups with long prefixes").c_str()) {
      key = [groups](int i) {
        return std::to_string(i % groups) + std::string(60, i % groups % 2 ? '\xff' : '\0') +
               std::to_string(i);
      };
    }
  std::vector<std::string> keys;
  for (int i = 0; i < 100'000; ++i) keys.push_back("shop/" + key(i));
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());

  constexpr std::size_t limit = 256;
  const auto position = [&](const std::string& k) {
    return static_cast<std::size_t>(std::lower_bound(keys.begin(), keys.end(), k) - keys.begin());
  };
  std::size_t returned = 0, counted = 0, requests = 0;
  for (coppice::store::etcd_pager pager{"shop/", "shop0"}; !pager.done(); ++requests) {
    REQUIRE(pager.from() < pager.end());
    REQUIRE(position(pager.from()) == returned);
    const std::size_t count = position(pager.end()) - returned;
    if (count > limit) pager.on_page(keys[returned], keys[returned + limit - 1], count);
    else pager.on_last_page();
    returned += std::min(count, limit);
    counted += count;
  }
  CHECK(returned == keys.size());
  CHECK(counted / keys.size() < 40);  // without windows: 195
  CHECK(requests < 6 * keys.size() / limit);
}
