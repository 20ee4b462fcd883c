// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <new>
#include <type_traits>
#include <utility>

/// The stored arguments of an actor's constructor. A `std::tuple` would take about forty
/// instantiations for each list of types.
namespace coppice::detail {

template <std::size_t Index, class A>
struct stored_argument {
  A value;
};

template <class Indexes, class... As>
struct indexed_arguments;

template <std::size_t... Index, class... As>
struct indexed_arguments<std::index_sequence<Index...>, As...> : stored_argument<Index, As>... {
  indexed_arguments() = default;
  template <class... Given>
    requires(sizeof...(Given) == sizeof...(As) && sizeof...(Given) > 0 &&
             !(std::is_same_v<std::remove_cvref_t<Given>, indexed_arguments> || ...))
  indexed_arguments(Given&&... given)
      : stored_argument<Index, As>{static_cast<As>(std::forward<Given>(given))}... {}

  /// Calls `f` with all arguments.
  template <class F>
  decltype(auto) apply(const F& f) const {
    return f(static_cast<const stored_argument<Index, As>&>(*this).value...);
  }
  template <class F>
  decltype(auto) apply(const F& f) {
    return f(static_cast<stored_argument<Index, As>&>(*this).value...);
  }

  template <class T>
  void copy_into(void* where) const {
    static_assert(std::is_constructible_v<T, const As&...>,
                  "coppice: the actor cannot be constructed from these arguments");
    ::new (where) T(static_cast<const stored_argument<Index, As>&>(*this).value...);
  }
  template <class T>
  void move_into(void* where) {
    ::new (where) T(static_cast<stored_argument<Index, As>&&>(*this).value...);
  }
};

template <class... As>
using argument_list = indexed_arguments<std::index_sequence_for<As...>, As...>;

/// The argument at `Index` of an `argument_list`.
template <std::size_t Index, class A>
const A& argument_at(const stored_argument<Index, A>& of) noexcept {
  return of.value;
}

}  // namespace coppice::detail
