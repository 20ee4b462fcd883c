// SPDX-License-Identifier: BSD-3-Clause
// Degraded modes that depend on the store or on one of its shards.
#include <coppice/runtime/durable/store_monitor.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/mode.hpp>

#include <doctest/doctest.h>

#include <cstddef>
#include <optional>
#include <string>

using namespace std::chrono_literals;

namespace {

struct monitored_shop {
  /// `shards` is 0 for a system without a store.
  monitored_shop(std::size_t shards, int watched) {
    if (shards > 0)
      store.emplace(coppice::testing::memory_store_options{.shards = shards}).connect(run);
    tree.emplace(run.system(), "shop", [this, watched](coppice::children& top) {
      any = top.mode({.id = "any", .when = {top.add<coppice::store_monitor>("store")}});
      one = top.mode({.id = "one", .when = {top.add<coppice::store_monitor>("shard", watched)}});
    });
    run.advance(3s);
  }
  bool has_failed_with(const char* text) const {
    return tree->ended() && tree->ended()->text().find(text) != std::string::npos;
  }

  coppice::testing::executor run;
  std::optional<coppice::testing::memory_store> store;
  coppice::mode any, one;
  std::optional<coppice::supervised_tree> tree;
};

}  // namespace

TEST_CASE("a mode can depend on one shard, or on any") {
  monitored_shop shop{3, 2};
  CHECK_FALSE(shop.any);
  shop.store->shard_outage(1, true);
  shop.run.advance(3s);
  CHECK(shop.any);
  CHECK_FALSE(shop.one);

  shop.store->shard_outage(2, true);
  shop.run.advance(3s);
  CHECK(shop.one);

  shop.store->shard_outage(2, false);
  shop.run.advance(31s);
  CHECK(shop.any);
  CHECK_FALSE(shop.one);
}

TEST_CASE("a store without shards is monitored as shard 0") {
  monitored_shop shop{1, 0};
  shop.store->outage(true);
  shop.run.advance(3s);
  CHECK(shop.any);
  CHECK(shop.one);
}

TEST_CASE("a monitor of a shard that does not exist fails the start") {
  CHECK(monitored_shop{3, 3}.has_failed_with("the store has no shard 3"));
  CHECK(monitored_shop{0, 0}.has_failed_with("no store to monitor"));
}
