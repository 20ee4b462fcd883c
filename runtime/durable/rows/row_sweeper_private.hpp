// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/durable/detail/collection_ledger.hpp>

/// The actor `/coppice.rows` deletes the rows of erased actors, old entries of journals, and the
/// rows of indexes that the program no longer has. It never writes an actor's record. Each further
/// shard has its own, `/coppice.rows.<shard>`.
namespace coppice::detail {

/// The store must be open. Call it again after declaring further journals. Thread-safe.
void start_row_sweeper(core& home);

struct erased_rows {
  std::string group, actor;
  collection_ledger heads;
};
/// A hint: the periodic pass finds whatever it misses.
void sweep_soon(core& home, erased_rows which) noexcept;

}  // namespace coppice::detail
