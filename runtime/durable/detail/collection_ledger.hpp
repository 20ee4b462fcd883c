// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

/// What an actor's record says about its journals and tables; see docs/internals/collections.md.
namespace coppice::detail {

/// Stored.
enum class collection_kind : char {
  journal = 'j',
  text_table = 's',
  integer_table = 'i',
  activities = 'a'  ///< has no name and no rows; results must match its generation
};

struct collection_head {
  std::string name;
  collection_kind kind = collection_kind::journal;
  std::uint64_t generation = 0;  ///< in the keys of its rows; those of others have been erased
  std::uint64_t first = 1, last = 0;  ///< a journal has no entries outside these numbers
};

using collection_ledger = std::vector<collection_head>;

/// A head is stored like a reminder with this prefix, because release 0.3 keeps reminders until it
/// erases the actor.
inline constexpr std::string_view collection_head_prefix{"\0rows", 5};

}  // namespace coppice::detail
