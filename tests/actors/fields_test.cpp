// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/fields.hpp>
#include <coppice/actors/detail/weight.hpp>

#include <array>
#include <cstddef>
#include <memory>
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
struct ints_100 {
  int f1, f2, f3, f4, f5, f6, f7, f8, f9, f10, f11, f12, f13, f14, f15, f16, f17, f18, f19, f20,
      f21, f22, f23, f24, f25, f26, f27, f28, f29, f30, f31, f32, f33, f34, f35, f36, f37, f38, f39,
      f40, f41, f42, f43, f44, f45, f46, f47, f48, f49, f50, f51, f52, f53, f54, f55, f56, f57, f58,
      f59, f60, f61, f62, f63, f64, f65, f66, f67, f68, f69, f70, f71, f72, f73, f74, f75, f76, f77,
      f78, f79, f80, f81, f82, f83, f84, f85, f86, f87, f88, f89, f90, f91, f92, f93, f94, f95, f96,
      f97, f98, f99, f100;
};

struct order_id {
  explicit order_id(int number) : value(number) {}
  int value;
};

// No compiler finishes work that is proportional to this size.
constexpr std::size_t gigabyte = std::size_t{1} << 30;
using huge_array = std::array<char, gigabyte>;
struct required_first {
  order_id id;
  huge_array payload;
};
struct required_last {
  huge_array payload;
  std::unique_ptr<int> owned;
  order_id id;
};
struct huge_and_wide {
  huge_array payload;
  int f2, f3, f4, f5, f6, f7, f8, f9, f10, f11, f12, f13, f14, f15, f16, f17, f18, f19, f20, f21,
      f22, f23, f24, f25, f26, f27, f28, f29, f30, f31, f32, f33;
};
struct huge_c_array {
  char payload[gigabyte];
};
struct required_after_c_array {
  char payload[gigabyte];
  order_id id;
};
struct with_reference {
  int before;
  int& target;
  int after;
};
struct with_rvalue_reference {
  int&& target;
  int after;
};
struct with_owning_vector {
  int before;
  std::vector<std::unique_ptr<int>> owned;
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
  check_fields_in_order<ints_100>(100);
}

TEST_CASE("fields are counted without regard to the size of their aggregate") {
  using namespace coppice::detail;
  CHECK(field_count<required_first> == 2);
  CHECK(field_count<required_last> == 3);
  CHECK(field_count<huge_and_wide> == 33);
  CHECK(field_count<with_reference> == 3);
  static_assert(checked_event<required_first>() && checked_event<required_last>());
  static_assert(comes_apart<required_last>() && encodable<huge_and_wide>);
  static_assert(!comes_apart<huge_c_array>() && !encodable<huge_c_array>);
  static_assert(!comes_apart<required_after_c_array>());
}

TEST_CASE("counting fields copies none of them") {
  using namespace coppice::detail;
  CHECK(field_count<with_owning_vector> == 2);
  CHECK(field_count<with_rvalue_reference> == 2);
  static_assert(checked_event<with_owning_vector>() && comes_apart<with_owning_vector>());
}
