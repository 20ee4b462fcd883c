// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>
#include <coppice/actors/detail/one_way_request.hpp>
#include <coppice/supervision/detail/event_key.hpp>

#include <string>

namespace coppice::detail {

/// What routing needs to know of an event, in a program that lacks the receiver's class.
struct group_event {
  template <class E>
  static group_event of() {
    static_assert(!wire_name<E>().empty(),
                  "coppice: an event for `cluster::group` goes to other nodes: give it a `static "
                  "constexpr std::string_view name`");
    if constexpr (keyed_event<E>) return {&event_type_of<E>, &key_in<E>};
    else return {&event_type_of<E>, nullptr};
  }
  template <class E>
  static std::string key_in(const node& x) {
    if (is_one_way_request(x)) return key_in<E>(static_cast<const one_way_request&>(x).event());
    if constexpr (request_event<E>)
      if (x.type->kind == node_kind::request)
        return detail::key_of(static_cast<const request_node<E>&>(x).value);
    return detail::key_of(static_cast<const event_node<E>&>(x).value);
  }

  const event_type* type;
  std::string (*key)(const node& x);  ///< null: it has none
};

}  // namespace coppice::detail
