// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/collection_access.hpp>

#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

namespace coppice {

/// Which rows of a table to read.
template <class Key>
struct table_range {
  std::string prefix{};  ///< for string keys
  std::optional<Key> after{}, before{};  ///< exclusive
  std::uint32_t limit = 100;  ///< 1 to 1,000
};

/// A row of a table, as it is read.
template <class Key, class Value>
struct table_row {
  Key key{};
  Value value{};
};

/// A page of a table: rows in the order of their keys, up to the limit or 1 MiB.
template <class Key, class Value>
struct table_page {
  std::vector<table_row<Key, Value>> rows{};
  bool has_more = false;  ///< continue `after` the last row
};

/// An ordered map for each key of a durable group, whose rows are read and written one by one. See
/// docs/concepts/collections.md.
///
///     inline constexpr coppice::table<std::string, parcel> parcels{.name = "parcels"};
///     ...
///     static constexpr auto collections = std::tuple{parcels};   // in the actor's class
///     ...
///     parcels.put(*this, code, parcel{3});                       // in a handler
///     auto reading = parcels.get(*this, code);
///     std::optional<parcel> found = co_await reading;
///
/// List it in the actor's `collections`, and call its functions in that actor's handlers. Writes
/// commit with the turn, and reads include them.
template <class Key, class Value>
struct table {
  static_assert(std::same_as<Key, std::string> || (std::integral<Key> && !std::same_as<Key, bool>),
                "coppice: the key of a table must be a std::string or an integer");

  std::string_view name;  ///< identifies the stored rows: 1 to 64 letters, digits, `_`, `-`, `.`

  /// Adds or replaces a row.
  template <class State, class... Es>
  void put(durable<State, Es...>& self, const Key& key, Value value) const {
    const detail::state_codec codec = detail::row_codec(value);
    open(self).put(encoded(key), &codec);
  }
  /// The row need not exist.
  template <class State, class... Es>
  void erase(durable<State, Es...>& self, const Key& key) const {
    open(self).put(encoded(key), nullptr);
  }
  /// Empty if there is no such row.
  template <class State, class... Es>
  task<std::optional<Value>> get(durable<State, Es...>& self, Key key) const {
    detail::collection_access rows = open(self);
    std::optional<Value> found;
    const detail::row_sink sink = [&found](std::string_view, std::int64_t) {
      return detail::row_codec(found.emplace());
    };
    auto reading = rows.get(encoded(key), sink);
    co_await reading;
    co_return found;
  }
  /// Reads one page.
  template <class State, class... Es>
  task<table_page<Key, Value>> scan(durable<State, Es...>& self,
                                    table_range<Key> range = {}) const {
    detail::collection_access rows = open(self);
    table_page<Key, Value> page;
    const detail::row_sink sink = [&page](std::string_view key, std::int64_t) {
      page.rows.emplace_back().key = decoded(key);
      return detail::row_codec(page.rows.back().value);
    };
    auto reading = rows.scan(bounds_of(range), sink);
    const bool has_more = co_await reading;
    page.has_more = has_more;
    co_return page;
  }

 private:
  template <class Actor>
  detail::collection_access open(Actor& self) const {
    return {detail::durable_turns::persister_of(self),
            detail::collection_traits<table>::spec_of(*this)};
  }
  static detail::row_range bounds_of(const table_range<Key>& x) {
    if (std::integral<Key> && !x.prefix.empty())
      throw std::logic_error{"a table with integer keys has no `prefix`: use `after` and `before`"};
    return {x.prefix.empty() ? "" : 's' + x.prefix, x.after ? encoded(*x.after) : "",
            x.before ? encoded(*x.before) : "", x.limit};
  }
  static std::string encoded(const Key& key) {
    if constexpr (std::integral<Key>) return detail::ordered_integer(key);
    else return 's' + key;
  }
  static Key decoded(std::string_view bytes) {
    if constexpr (std::integral<Key>) {
      const auto key = static_cast<Key>(detail::ordered_bits(bytes));
      if (encoded(key) == bytes) return key;
      throw std::range_error{"a stored key does not fit the table's key type: widen it again"};
    } else {
      return Key{bytes.substr(1)};
    }
  }
};

namespace detail {
template <class Key, class Value>
struct collection_traits<table<Key, Value>> {
  static collection_spec spec_of(const table<Key, Value>& x) {
    return {
        .name = x.name,
        .kind = std::integral<Key> ? collection_kind::integer_table : collection_kind::text_table,
        .type = state_type_of<row_of<Value>>(),
        .is_boxed = !std::is_same_v<row_of<Value>, Value>};
  }
};
}  // namespace detail

}  // namespace coppice
