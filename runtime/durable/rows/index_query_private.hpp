// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/rows/group_rows_private.hpp>

/// Turns a query into a range of an index's rows. Pure.
namespace coppice::detail {

/// The first key, and the one after the last. Throws `bad_result` for an invalid request.
std::pair<std::string, std::string> rows_for_query(const declared_index& of,
                                                   const find_keys& query);

/// The `after` that continues behind this row: the rest of its key and a checksum, in the digits
/// `g` to `v`.
std::string page_token(const declared_index& of, std::string_view row_key);

}  // namespace coppice::detail
