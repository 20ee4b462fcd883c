// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/config/store_shards_private.hpp>

#include <algorithm>
#include <string>
#include <utility>

namespace coppice::detail {

void apply_store_shards(reading& of) {
  store_config& store = of.config.store;
  if (store.shards.empty() || of.bad("store.shards")) return;
  const auto refuse = [&of](const std::string& what) {
    of.wrong.add(of.nearest_place("store.shards"), "store.shards " + what);
  };
  for (const auto& [other, is_given] : {std::pair{"url", !store.url.empty()},
                                        {"file", !store.file.empty()},
                                        {"replicas", store.replicas > 1}})
    if (is_given)
      return refuse(std::string{"is given, and store."} + other + " too; expected one of them");
  for (auto url = store.shards.begin(); url != store.shards.end(); ++url)
    if (const auto first = std::ranges::find(store.shards, *url); first != url)
      refuse("has the same URL for shards " + std::to_string(first - store.shards.begin()) +
             " and " + std::to_string(url - store.shards.begin()) +
             "; expected a database or an etcd cluster for each");
  store.url = store.shards.front();
}

}  // namespace coppice::detail
