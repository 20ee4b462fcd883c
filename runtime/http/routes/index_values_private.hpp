// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/index.hpp>

#include <string>

namespace coppice::detail {

/// Reads the value of an indexed field as it is written in the query of a route.
result<index_value> index_value_from_text(const std::string& text, const index_field& field);

}  // namespace coppice::detail
