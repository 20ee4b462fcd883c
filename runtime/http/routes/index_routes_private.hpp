// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/detail/route.hpp>

#include <string>

namespace coppice::detail {

/// The type of the states that the route returns with an index's keys. Null: it returns none.
json_type_source returned_state(const route& of);
/// Why the route cannot have the option `with_state`. Empty if it can, or does not have it.
std::string why_no_states(const route& of);

}  // namespace coppice::detail
