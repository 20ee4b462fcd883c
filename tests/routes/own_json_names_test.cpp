// SPDX-License-Identifier: BSD-3-Clause
// A program that has its own functions with the names of those in json.hpp and enum_names.hpp.
// This file must be compiled by itself, without those headers.
#include <coppice/coppice.hpp>

#include <doctest/doctest.h>

#include <string>
#include <string_view>

using namespace coppice;
using namespace coppice::http;

namespace {

struct json_options {};
struct enum_names {};
enum class colour { red };

template <class T>
std::string to_json(const T&) {
  return "own";
}
template <class T>
T from_json(std::string_view) {
  return "own";
}
/// Does not compile for an enum.
template <class T>
auto enumerator_names(T x) {
  return x.size();
}

}  // namespace

TEST_CASE("the umbrella header leaves a program's own JSON functions unambiguous") {
  CHECK(to_json(response{}) == from_json<std::string>(""));
  CHECK(to_json(json_options{}) == to_json(enum_names{}));
  CHECK_FALSE(detail::named_enum<colour>);
}
