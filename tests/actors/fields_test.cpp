// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/fields.hpp>

#include <numeric>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

namespace {

// The sizes on both sides of each limit at which fields are counted or bound in another way.
struct ints_7 {
  int f1, f2, f3, f4, f5, f6, f7;
};
struct ints_8 {
  int f1, f2, f3, f4, f5, f6, f7, f8;
};
struct ints_12 {
  int f1, f2, f3, f4, f5, f6, f7, f8, f9, f10, f11, f12;
};
struct ints_13 {
  int f1, f2, f3, f4, f5, f6, f7, f8, f9, f10, f11, f12, f13;
};
struct ints_31 {
  int f1, f2, f3, f4, f5, f6, f7, f8, f9, f10, f11, f12, f13, f14, f15, f16, f17, f18, f19, f20,
      f21, f22, f23, f24, f25, f26, f27, f28, f29, f30, f31;
};
struct ints_32 {
  int f1, f2, f3, f4, f5, f6, f7, f8, f9, f10, f11, f12, f13, f14, f15, f16, f17, f18, f19, f20,
      f21, f22, f23, f24, f25, f26, f27, f28, f29, f30, f31, f32;
};

template <class T>
void check_fields_in_order(std::size_t count) {
  T x{};
  coppice::detail::with_fields(x, [next = 0](auto&... each) mutable { ((each = ++next), ...); });
  CHECK(x.f1 == 1);
  CHECK(x.f7 == 7);
  std::vector<int> expected(count);
  std::iota(expected.begin(), expected.end(), 1);
  const auto list = [](const auto&... each) { return std::vector<int>{each...}; };
  CHECK(coppice::detail::with_fields(std::as_const(x), list) == expected);
}

}  // namespace

TEST_CASE("all fields of an aggregate are visited in order, however many it has") {
  check_fields_in_order<ints_7>(7);
  check_fields_in_order<ints_8>(8);
  check_fields_in_order<ints_12>(12);
  check_fields_in_order<ints_13>(13);
  check_fields_in_order<ints_31>(31);
  check_fields_in_order<ints_32>(32);
}
