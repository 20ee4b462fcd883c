// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/registry.hpp>

#include <string_view>

namespace coppice::detail {

/// A ref is stored as nil, because its address ends with its process. This logs a warning for each
/// of the types that contains a ref, at any depth.
void warn_of_stored_refs(const cell& where, std::string_view id, const stored_types& types);

}  // namespace coppice::detail
