// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <string_view>

/// An event without a `name` is stored under the name of its type, which g++ and clang spell
/// differently. A build writes its own compiler's spelling, because releases up to 0.5 accept no
/// other. These functions translate anonymous namespaces, integer types, standard strings and
/// nested templates, but not local structs or a program's inline namespaces. Pure.
namespace coppice::detail {

bool is_same_event_name(std::string_view a, std::string_view b);

/// Whether `hash` is the `route_hash` of either compiler's spelling of `name`.
bool is_hash_of_event_name(std::uint64_t hash, std::string_view name);

}  // namespace coppice::detail
