// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/collection_ledger.hpp>
#include <coppice/runtime/durable/detail/record_format.hpp>

#include <chrono>
#include <tuple>
#include <vector>

/// How a durable actor declares its journals and tables.
namespace coppice::detail {

struct collection_spec {
  std::string_view name;
  collection_kind kind = collection_kind::journal;
  state_type type{};  ///< of a row
  std::uint64_t max_entries = 0;
  std::chrono::milliseconds max_age{0};
  bool is_boxed = false;  ///< a row is a `boxed_value`
};

/// Specialised with a static `spec_of` by journal.hpp and table.hpp.
template <class Collection>
struct collection_traits;

template <class... Cs>
  requires(sizeof...(Cs) > 0 && (requires { &collection_traits<Cs>::spec_of; } && ...))
std::vector<collection_spec> collection_specs(const std::tuple<Cs...>* all) {
  return std::apply(
      [](const Cs&... each) { return std::vector{collection_traits<Cs>::spec_of(each)...}; }, *all);
}

/// Ignores any other member named `collections`.
template <class T>
void add_collections_of([[maybe_unused]] std::vector<collection_spec>& to) {
  if constexpr (requires { detail::collection_specs(&T::collections); })
    to = detail::collection_specs(&T::collections);
}

}  // namespace coppice::detail
