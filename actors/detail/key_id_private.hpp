// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <string>

/// How a keyed actor's id is made from its key, and how the actor gets the key back.
namespace coppice::detail {

/// Escapes and shortens a key, for use as one path segment and as one word in a log line.
std::string id_of_key(const std::string& key);
/// The id for `make_cell`. If it looks shortened, the key follows it; see `cell_layout::make`.
std::string id_with_key(const std::string& key);
/// `actor` was made with `id_with_key`. Any thread.
std::string key_of_actor(const cell& actor);

}  // namespace coppice::detail
