// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/enum_table.hpp>

#include <array>
#include <cstddef>

namespace coppice {

/// Declares names for the values of an enum, which JSON and the command `coppice` show instead of
/// numbers. Stored data and messages between nodes keep the numbers. See docs/concepts/json.md.
///
///     enum class status { open, paid = 10 };
///     constexpr auto enumerator_names(status) {
///       return coppice::enum_names<status>({{status::open, "open"}, {status::paid, "paid"}});
///     }
///
/// Define `enumerator_names` directly after the enum, so that all source files see it. Inside a
/// class, define it as a `friend`. A function of that name with another return type is ignored.
///
/// Each value and each name may occur once. A name must not be empty or look like a number.
template <class Enum, std::size_t Size>
constexpr auto enum_names(const detail::declared_enumerator<Enum> (&all)[Size]) {
  return detail::declared_enumerators<Enum, Size>{std::to_array(all)};
}

}  // namespace coppice
