// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <cstdint>
#include <string>

/// Lets the result of a scan outlive the nodes that know it, for indexes and for the catalog. Pure.
///
/// A scan reads the current stamp before it begins, and stores it when it is complete. After a full
/// stop, a node that finds the stored stamp still current needs no scan. See
/// docs/internals/stamps.md.
namespace coppice::detail {

/// Stored: fields are appended.
struct epoch_row {
  std::uint64_t value = 0;
};

struct epoch_stamps {
  static store::look question();
  explicit epoch_stamps(const store::record& answer);

  /// Whether the store has kept its identity and all its commits since a scan read this stamp.
  bool is_current(std::uint64_t stamp) const noexcept { return stamp == current; }
  /// Why a scan is needed although a stamp was stored, or why none is, for the log.
  static std::string why_not_current(std::uint64_t stamp);

  /// The row that records a complete scan for the catalog.
  static store::piece catalog_row(std::uint64_t stamp);
  /// The row that outdates all stamps. `unique` must not repeat.
  static store::piece outdating_row(std::uint64_t unique);

  std::uint64_t current = 0;  ///< never 0
  std::uint64_t of_catalog = 0;
};

}  // namespace coppice::detail
