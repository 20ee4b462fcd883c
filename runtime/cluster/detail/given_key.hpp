// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/detail/event_key.hpp>

#include <concepts>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>

/// The key that a program gives to a channel or a registry, as one value for each of its fields.
namespace coppice::detail {

template <class E, class Field, class Part>
std::string given_key_part(Field E::*, const Part& part) {
  if constexpr (std::integral<Field> && std::integral<Part>) {
    return detail::key_part_text(part);
  } else if constexpr (!std::integral<Field> &&
                       std::convertible_to<const Part&, std::string_view>) {
    return std::string{std::string_view{part}};
  } else {
    static_assert(std::is_void_v<E>,
                  "coppice: the key must be a string or an integer, as the event's key is");
    return {};
  }
}

/// The text that `key_of` gives for an event whose key has these values.
template <class E, class... Parts>
std::string given_key(const Parts&... parts) {
  if constexpr (sizeof...(Parts) != std::tuple_size_v<decltype(key_members<E>())>) {
    static_assert(std::is_void_v<E>,
                  "coppice: this call takes one value for each field of the event's key");
    return {};
  } else if constexpr (sizeof...(Parts) == 1) {
    return detail::given_key_part(std::get<0>(key_members<E>()), parts...);
  } else {
    return std::apply(
        [&](auto... field) { return joined_key({detail::given_key_part(field, parts)...}); },
        key_members<E>());
  }
}

}  // namespace coppice::detail
