// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/schema.hpp>
#include <coppice/supervision/groups/detail/keyed.hpp>

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>

/// The schemas of stored types, which also describe an event's key.
namespace coppice::detail {

/// A named event whose key `key_of` accepts.
template <class E>
concept event_with_stored_key =
    !wire_name<E>().empty() &&
    (has_compound_key<E> || key_part<typename member<std::remove_cv_t<decltype(E::key)>>::type>);

template <class E>
std::string key_in_envelope(const node& x) {
  if constexpr (request_event<E>)
    if (has_record(x, request_node<E>::as_request))
      return key_of(static_cast<const request_node<E>&>(x).value);
  return key_of(static_cast<const event_node<E>&>(x).value);
}

template <auto Member>
constexpr const char* signature_with_member() noexcept {
  return __PRETTY_FUNCTION__;
}

template <class T>
inline constexpr auto key_signatures_of = []<std::size_t... Index>(std::index_sequence<Index...>) {
  return std::array{signature_with_member<std::get<Index>(T::key)>()...};
}(std::make_index_sequence<std::tuple_size_v<decltype(T::key)>>{});

/// One for each field of the event's key. Empty if the key is not a constant expression.
template <class T>
std::span<const char* const> key_signatures() noexcept {
  if constexpr (requires { signature_with_member<std::get<0>(T::key)>(); }) {
    return key_signatures_of<T>;
  } else if constexpr (requires { signature_with_member<T::key>(); }) {
    static constexpr const char* only = signature_with_member<T::key>();
    return {&only, 1};
  } else {
    return {};
  }
}

/// Never destroyed: a node in a global variable commits after function-local statics are gone.
template <class T>
const schema& schema_of() {
  static const schema* const made = [] {
    schema_source from{wire_name<T>()};
    from.type_name = pretty_name<T>();
    if constexpr (checked_to_travel<T>()) {
      from.shape = &wire<T>::shape;
      from.names = &collect_names<T>;
    }
    if constexpr (event_with_stored_key<T>) {
      from.key_in = &key_in_envelope<T>;
      from.key_signatures = key_signatures<T>();
    }
    if constexpr (has_schema_version<T> && !versioned_type<T>)
      from.ignored_version = static_cast<std::uint32_t>(T::schema_version);
    return new_schema(from);
  }();
  return *made;
}

}  // namespace coppice::detail
