// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/pending_asks_private.hpp>

#include <doctest/doctest.h>

#include <memory>

using namespace coppice::detail;

TEST_CASE("a key's requests wait until the group has all that were returned") {
  const auto by_key = std::make_shared<pending_asks_by_key>();
  pending_ask first{by_key, "ann", 1, "alpha"}, second{by_key, "ann", 2, "alpha"};
  const pending_ask later{by_key, "ann", 3, "alpha"};
  first.goes_to(1, 10, 0);
  second.goes_to(1, 11, 0);
  first.comes_back(request_stage::waiting, coppice::errc::moved);
  second.comes_back(request_stage::waiting, coppice::errc::moved);
  first.is_with_group();
  CHECK_FALSE(first.may_go_to(1));
  CHECK_FALSE(later.may_go_to(1));
  second.is_with_group();
  CHECK(first.may_go_to(1));
}
