// SPDX-License-Identifier: BSD-3-Clause
// A node that resumes after a pause may repeat a request of an order that another node has ended.
#include "orders/stock.hpp"

#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

TEST_CASE("a late reservation takes no stock for an order that was refused") {
  coppice::testing::executor run;
  coppice::testing::memory_store store;
  store.connect(run);
  coppice::ref<reserve, order_ended, count_stock> stock;
  coppice::supervised_tree shop{run.system(), "shop",
                                [&](coppice::children& top) { stock = top.keyed<shelf>("stock"); }};
  run.run_until_idle();
  const auto reserves = [&](const char* order, std::int64_t quantity) {
    return run.ask(stock, reserve{"nails", order, quantity}, 60s).has_value();
  };
  REQUIRE(reserves("unpaid", 600));
  REQUIRE(reserves("unpaid", 600));
  REQUIRE_FALSE(reserves("sold out", 500));
  REQUIRE(run.ask(stock, order_ended{"unpaid", "ann", "nails", false}, 60s).has_value());

  SUBCASE("it was sold out") { CHECK_FALSE(reserves("sold out", 500)); }
  SUBCASE("it has returned its goods") { CHECK(reserves("unpaid", 600)); }  // the first reply

  CHECK(run.ask(stock, count_stock{"nails"}, 60s).value().there == 1'000);
}
