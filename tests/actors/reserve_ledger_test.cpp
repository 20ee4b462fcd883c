// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/reserve_ledger_private.hpp>

#include <doctest/doctest.h>

using coppice::detail::reserve_ledger;
using verdict = reserve_ledger::verdict;

namespace {

constexpr std::size_t capacity = 100;
const int first = 0, second = 0;

reserve_ledger with_limit(std::uint64_t bytes) {
  reserve_ledger made;
  made.set_limit(bytes);
  return made;
}

}  // namespace

TEST_CASE("all lists share the reserve's bytes") {
  reserve_ledger reserve = with_limit(1'000);
  reserve.add(&first, 900, 0);
  CHECK(reserve.judge(&second, 100, 0) == verdict::admitted);
  CHECK(reserve.judge(&second, 101, 0) == verdict::used_up);
  CHECK_FALSE(reserve.settle(&first, capacity, capacity, 1));
  CHECK(reserve.judge(&second, 1'000, 1) == verdict::admitted);
}

TEST_CASE("a shrinking list frees the bytes of its oldest messages in the reserve") {
  reserve_ledger reserve = with_limit(1 << 20);
  for (int i = 0; i < 128; ++i) reserve.add(&first, i < 64 ? 10 : 1'000, 0);
  CHECK(reserve.settle(&first, capacity + 64, capacity, 1));
  CHECK(reserve.used() == 64'000);
  CHECK(reserve.settle(&first, capacity + 1, capacity, 2));
  CHECK(reserve.used() == 1'000);
  CHECK(reserve.messages(&first) == 1);
  CHECK(reserve.take_peak() == 64'640);
}

TEST_CASE("after 5 s over its capacity, a list takes no more until its backlog is gone") {
  reserve_ledger reserve = with_limit(1 << 20);
  reserve.add(&first, 64, 1'000);
  CHECK(reserve.judge(&first, 64, 5'999) == verdict::admitted);
  CHECK(reserve.judge(&first, 64, 6'000) == verdict::lasting_overload);
  CHECK(reserve.judge(&second, 64, 6'000) == verdict::admitted);
  CHECK(reserve.settle(&first, capacity / 4, capacity, 7'000));
  CHECK(reserve.used() == 0);
  CHECK(reserve.judge(&first, 64, 7'000) == verdict::lasting_overload);
  CHECK_FALSE(reserve.settle(&first, capacity / 4 - 1, capacity, 8'000));
  CHECK(reserve.judge(&first, 64, 8'000) == verdict::admitted);
}

TEST_CASE("the 5 s begin again when a list has returned to its capacity in time") {
  reserve_ledger reserve = with_limit(1 << 20);
  reserve.add(&first, 64, 0);
  CHECK_FALSE(reserve.settle(&first, capacity, capacity, 4'999));
  reserve.add(&first, 64, 5'000);
  CHECK(reserve.judge(&first, 64, 9'999) == verdict::admitted);
}

TEST_CASE("messages that move to another list keep their bytes") {
  reserve_ledger reserve = with_limit(1 << 20);
  reserve.add(&first, 64, 0);
  reserve.add(&second, 128, 0);
  reserve.transfer(&first, &second);
  CHECK_FALSE(reserve.settle(&first, 0, capacity, 1));
  CHECK(reserve.used() == 192);
  CHECK_FALSE(reserve.settle(&second, 0, capacity, 1));
  CHECK(reserve.used() == 0);
}
