// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/portable_integer.hpp>
#include <coppice/actors/event.hpp>

#include <concepts>
#include <string>
#include <tuple>
#include <vector>

/// The key of an event as text. Stored.
namespace coppice::detail {

inline constexpr std::size_t max_actor_key_bytes = 256;

template <class K>
concept key_part = std::same_as<K, std::string> || (std::integral<K> && !std::same_as<K, bool>);

template <class K>
std::string key_part_text(const K& x) {
  static_assert(key_part<K>, "coppice: the key of an event must be a std::string or an integer");
  if constexpr (std::same_as<K, std::string>) return x;
  else return std::to_string(detail::portable_number(x));
}

/// A single part is the key. Several are separated by `:`, with `:` and `%` escaped as in a URL.
std::string joined_key(const std::vector<std::string>& parts);

/// The pointers to the key's fields; none if there is no key.
template <class E>
constexpr auto key_members() {
  if constexpr (has_compound_key<E>) return E::key;
  else if constexpr (keyed_event<E>) return std::tuple{E::key};
  else return std::tuple{};
}

template <class E>
std::vector<std::string> key_parts_of(const E& event) {
  return std::apply(
      [&](auto... each) { return std::vector<std::string>{detail::key_part_text(event.*each)...}; },
      key_members<E>());
}

template <keyed_event E>
std::string key_of(const E& event) {
  if constexpr (has_compound_key<E>) return joined_key(detail::key_parts_of(event));
  else return detail::key_part_text(event.*E::key);
}

}  // namespace coppice::detail
