// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <cstdint>
#include <string>

/// Lets the result of a scan outlive the nodes that know it, for indexes and for the catalog. Pure.
///
/// A scan reads the current stamp before it begins, and stores it when it is complete. After a full
/// stop, a node that finds the stored stamp still current needs no scan. See
/// docs/internals/epochs.md.
namespace coppice::detail {

/// Stored: fields are appended.
struct epoch_row {
  std::uint64_t value = 0;
};

struct epoch_stamps {
  static store::look question();
  /// `is_0_3_retired`: see `store_config::early_releases_retired`.
  epoch_stamps(const store::record& answer, bool is_0_3_retired);

  /// Whether no unmarked write has happened since a scan read this stamp.
  bool is_current(std::uint64_t stamp) const noexcept { return stamp != 0 && stamp == current; }
  /// Why a scan is needed although a stamp was stored, or why none is, for the log.
  std::string why_not_current(std::uint64_t stamp) const;

  /// The row that records a complete scan for the catalog.
  static store::piece catalog_row(std::uint64_t stamp);
  /// The row that outdates all stamps. `unique` must not repeat.
  static store::piece outdating_row(std::uint64_t unique);

  std::uint64_t current = 0;  ///< 0: nothing rules out unmarked writes
  std::uint64_t of_catalog = 0;
};

}  // namespace coppice::detail
