// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/field_names.hpp>
#include <coppice/actors/event.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <cstddef>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// Which fields of its events select the actors of a group with stored state.
namespace coppice::detail {

/// Stored: fields are appended.
struct key_definition {
  std::string event{};  ///< its name, or else that of its type
  std::vector<std::string> key_fields{};  ///< in the order of the key
  std::vector<std::string> all_fields{};  ///< in the order of the event

  bool operator==(const key_definition&) const = default;
};
using key_definitions = std::vector<key_definition>;

/// Adds nothing for an event of the library, or if the key is not a constant expression.
void define_key(key_definitions& to, const event_type& event,
                std::span<const char* const> key_signatures,
                std::initializer_list<std::string_view> all_fields);

template <class... Es>
struct declared_keys {
  static key_definitions all() {
    key_definitions found;
    (add<bare_t<Es>>(found), ...);
    return found;
  }

 private:
  template <class E>
  static void add([[maybe_unused]] key_definitions& to) {
    if constexpr (keyed_event<E>) add<E>(to, std::make_index_sequence<field_count<E>>{});
  }
  template <class E, std::size_t... Index>
  static void add(key_definitions& to, std::index_sequence<Index...>) {
    define_key(to, event_type_of<E>, key_signatures<E>(), {field_name_of<Index, E>...});
  }
};

}  // namespace coppice::detail
