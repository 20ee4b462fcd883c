// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/registry/entry_memory_private.hpp>

#include <coppice/actors/detail/core.hpp>

namespace coppice::detail {

/// Small registries keep working on a node that is full for another reason. Otherwise each actor
/// that registers in its constructor would fail to restart there.
std::size_t entry_memory::allowed(use of) const noexcept {
  const std::uint64_t limit = budget_->limit_bytes();
  if (limit == 0) return buffer_budget::unlimited;
  if (of == use::notices) return limit / 8 * 5;
  const std::uint64_t own = home_.memory == memory_pressure::critical ? limit / 16 : limit / 4;
  return of == use::own_entries ? own : 2 * own;
}

}  // namespace coppice::detail
