// SPDX-License-Identifier: BSD-3-Clause
// Which changes to a stored type are refused, and how unknown fields are preserved.
#include <coppice/runtime/durable/unknown_fields_private.hpp>

#include <doctest/doctest.h>

#include <map>

using namespace coppice::detail;

namespace {

struct original {
  int cents = 0, limit = 0;
};
struct swapped {
  int limit = 0, cents = 0;
};
struct inserted {
  int fee = 0, cents = 0, limit = 0;
};
struct renamed {
  int balance = 0, limit = 0;
};
struct appended {
  int cents = 0, limit = 0;
  std::vector<std::string> notes{};
};
template <class T>
struct deep {
  std::array<std::byte, 2> id{};
  std::chrono::duration<double> age{};
  std::pair<int, std::variant<std::variant<int, bool>, std::array<int, 2>>> mixed{};
  std::map<std::string, std::optional<T>> accounts{};
};
template <class First, class Second>
struct both {
  First first{};
  Second second{};
};
struct tree {
  std::vector<tree> children{};
};
struct weighted_tree {
  std::vector<weighted_tree> children{};
  int weight = 0;
};

template <class T>
stored_schema stored() {
  return {schema_of<T>().shape, schema_of<T>().names};
}
template <class Writer, class Reader>
std::string conflict() {
  return schema_conflict(stored<Writer>(), schema_of<Reader>());
}
template <class T>
std::vector<std::byte> bytes_of(const T& x) {
  std::vector<std::byte> bytes;
  writer to{bytes};
  encode(to, x);
  return bytes;
}
template <class Reader, class Writer>
coppice::result<unknown_fields> unknown_in(const Writer& x) {
  return unknown_fields::extract(stored<Writer>(), bytes_of(x), schema_of<Reader>());
}

}  // namespace

TEST_CASE("a field whose name has moved is refused, at any depth") {
  CHECK(conflict<original, swapped>().starts_with(
      "the field `limit` has moved from position 2 to position 1"));
  CHECK(conflict<original, inserted>().starts_with("the field `cents` has moved"));
  CHECK(conflict<inserted, original>().starts_with("the field `cents` has moved"));
  CHECK(conflict<deep<original>, deep<swapped>>().starts_with("the field `limit` has moved"));
}

TEST_CASE("renamed and appended fields, tuples and data without names are accepted") {
  CHECK(conflict<original, renamed>().empty());
  CHECK(conflict<deep<original>, deep<appended>>().empty());
  CHECK(conflict<appended, original>().empty());
  CHECK(conflict<std::pair<int, int>, swapped>().empty());
  CHECK(schema_conflict({"{i,i}", {}}, schema_of<swapped>()).empty());
}

TEST_CASE("local and unnamed types have field names too") {
  struct local {
    struct {
      int inner;
    } outer;
  };
  CHECK(schema_of<local>().fields == std::vector<std::string_view>{"outer", "inner"});
}

TEST_CASE("a damaged schema is refused or read without its names") {
  const stored_schema whole = stored<deep<original>>();
  for (std::size_t n = 0; n < whole.shape.size(); ++n)
    CHECK_FALSE(
        schema_conflict({whole.shape.substr(0, n), whole.names}, schema_of<deep<original>>())
            .empty());
  CHECK(schema_conflict({whole.shape, "x"}, schema_of<deep<swapped>>()).empty());
}

TEST_CASE("unknown fields of nested structs are written back beside this build's own") {
  using newest = both<appended, appended>;
  const auto unknown =
      unknown_in<both<original, appended>>(both<appended, original>{{1, 2, {"kept"}}, {3, 4}});
  REQUIRE(unknown);
  std::vector<std::byte> bytes;
  writer to{bytes};
  unknown->merge(bytes_of(both<original, appended>{{10, 20}, {30, 40, {"own"}}}), to);
  CHECK(bytes == bytes_of(newest{{10, 20, {"kept"}}, {30, 40, {"own"}}}));
  CHECK(unknown->merged().shape == stored<newest>().shape);
  CHECK(unknown->merged().names == stored<newest>().names);
}

TEST_CASE("an appended alternative is no conflict, and does not hinder keeping unknown fields") {
  using two = std::variant<int, original>;
  using three = std::variant<int, original, renamed>;
  CHECK(conflict<both<two, original>, both<three, original>>().empty());
  CHECK(conflict<both<three, original>, both<two, original>>().empty());
  CHECK(unknown_in<both<two, original>>(both<three, appended>{}));
}

TEST_CASE("unknown fields without names are refused: they may have been inserted") {
  CHECK_FALSE(
      unknown_fields::extract({"{i,i,i}", {}}, bytes_of(inserted{}), schema_of<original>()));
}

TEST_CASE("unknown fields inside a container cannot be preserved") {
  CHECK(unknown_in<deep<original>>(deep<appended>{})
            .error()
            .message()
            .find("inside a container (accounts)") != std::string::npos);
  CHECK_FALSE(unknown_in<tree>(weighted_tree{}));
}
