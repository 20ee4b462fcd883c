// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/reserve_ledger_private.hpp>

#include <doctest/doctest.h>

using coppice::detail::reserve_ledger;

namespace {

constexpr std::size_t capacity = 100;
const int first = 0, second = 0;

reserve_ledger with_limit(std::uint64_t bytes) {
  reserve_ledger made;
  made.set_limit(bytes);
  made.open(&first, {"/first", 1});
  made.open(&second, {"/second", 2});
  return made;
}

}  // namespace

TEST_CASE("all lists share the reserve's bytes") {
  reserve_ledger reserve = with_limit(1'000);
  reserve.add(&first, 900);
  CHECK(reserve.admits(&second, 100));
  CHECK_FALSE(reserve.admits(&second, 101));
  CHECK_FALSE(reserve.settle(&first, capacity, capacity));
  CHECK(reserve.admits(&second, 1'000));
}

TEST_CASE("as the reserve runs out, the largest list is refused first") {
  reserve_ledger reserve = with_limit(16'000);
  while (reserve.admits(&first, 10)) reserve.add(&first, 10);
  CHECK(reserve.used() == 15'000);
  while (reserve.admits(&second, 10)) reserve.add(&second, 10);
  CHECK(reserve.messages(&second) > 90);
  CHECK_FALSE(reserve.admits(&first, 10));
}

TEST_CASE("a shrinking list frees the bytes of its oldest messages in the reserve") {
  reserve_ledger reserve = with_limit(1 << 20);
  for (int i = 0; i < 128; ++i) reserve.add(&first, i < 64 ? 10 : 1'000);
  CHECK(reserve.settle(&first, capacity + 64, capacity));
  CHECK(reserve.used() == 64'000);
  CHECK(reserve.settle(&first, capacity + 1, capacity));
  CHECK(reserve.used() == 1'000);
  CHECK(reserve.messages(&first) == 1);
  CHECK(reserve.take_peak() == 64'640);
}

TEST_CASE("a backlog lasts until its list is back at its capacity") {
  reserve_ledger reserve = with_limit(1 << 20);
  CHECK(reserve.oldest()->owner == "/first");
  reserve.settle(&first, capacity, capacity);
  CHECK(reserve.oldest()->owner == "/second");
  reserve.settle(&second, 0, capacity);
  CHECK(reserve.oldest() == nullptr);
}

TEST_CASE("messages that move to another list keep their bytes") {
  reserve_ledger reserve = with_limit(1 << 20);
  reserve.add(&first, 64);
  reserve.add(&second, 128);
  reserve.transfer(&first, &second);
  CHECK_FALSE(reserve.settle(&first, 0, capacity));
  CHECK(reserve.used() == 192);
  CHECK_FALSE(reserve.settle(&second, 0, capacity));
  CHECK(reserve.used() == 0);
}
