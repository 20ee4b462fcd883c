// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>
#include <string_view>

namespace coppice::store {

/// No record has this key. A `look` at it returns the value of the store's current `epoch`, or
/// nothing from a store process of an earlier release.
inline constexpr std::string_view epoch_key = "store/epoch";

/// Releases before 0.4 write records without maintaining indexes or the catalog, and leave no mark
/// of that. An epoch is a period in which the store has seen no sign of such a release, so what a
/// scan has verified stays valid until the epoch ends. See docs/internals/epochs.md.
struct epoch {
  std::string id{};  ///< never repeats; empty: the store cannot tell
  /// True: every unmarked write ends the epoch. False: the engine can miss one.
  bool is_proof = false;

  std::string value() const { return id.empty() ? id : (is_proof ? '!' : '?') + id; }
  static epoch in(std::string_view value) {
    if (value.empty()) return {};
    return {std::string{value.substr(1)}, value.front() == '!'};
  }
};

}  // namespace coppice::store
