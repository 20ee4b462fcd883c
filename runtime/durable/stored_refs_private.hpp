// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/registry.hpp>

#include <string_view>

namespace coppice::detail {

/// A ref is stored as nil, because its address ends with its process. Fails if the state or the row
/// contains one, at any depth.
result<void> check_state_has_no_ref(std::string_view id, const stored_types& types);
/// Logs a warning for each message or reply that contains a ref. Those are only sometimes stored.
void warn_of_stored_refs(const cell& where, std::string_view id, const stored_types& types);

}  // namespace coppice::detail
