// SPDX-License-Identifier: BSD-3-Clause
// A node that resumes after a pause may repeat a request of an order that another node has ended.
#include "orders/stock.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

TEST_CASE("a late reservation takes no stock for an order that was refused") {
  coppice::system home;
  const auto store = home.spawn<coppice::store::memory_engine>({.id = "store"});
  coppice::detail::core_of(home).open_store = [&store] {
    return coppice::detail::cell_ptr{coppice::detail_ref::get(store)};
  };
  coppice::ref<reserve, count_stock> stock;
  coppice::supervised_tree shop{home, "shop",
                                [&](coppice::children& top) { stock = top.keyed<shelf>("stock"); }};
  REQUIRE(shop.wait_until_up(60s));
  coppice::outside caller{home};
  const auto reserves = [&](const char* order, std::int64_t quantity) {
    return caller.ask(stock, reserve{"nails", order, quantity}, 60s).has_value();
  };
  REQUIRE(reserves("unpaid", 600));
  REQUIRE(reserves("unpaid", 600));
  REQUIRE_FALSE(reserves("sold out", 500));
  REQUIRE(reserves("unpaid", 0));

  SUBCASE("it was sold out") { CHECK_FALSE(reserves("sold out", 500)); }
  SUBCASE("it has returned its goods") { CHECK_FALSE(reserves("unpaid", 600)); }

  CHECK(caller.ask(stock, count_stock{"nails"}, 60s).value().there == 1'000);
  REQUIRE(shop.stop(60s));
}
