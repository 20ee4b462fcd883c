// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/result.hpp>

#include <cstdint>
#include <string_view>

namespace coppice::detail {

/// How far an actor is below its topmost owner. The limits hold for owned children, and for the
/// actors of owned subtrees.
struct owned_depth {
  static constexpr std::uint32_t max_levels = 1'000;
  /// Other nodes reject a longer path.
  static constexpr std::uint32_t max_path_bytes = 4'096;

  static owned_depth of(const cell& x);
  owned_depth of_child(std::string_view id) const noexcept {
    return {levels + 1, path_bytes + 1 + static_cast<std::uint32_t>(id.size())};
  }
  /// Fails with `limit` if `parent` may not have a child at this depth.
  result<void> check(const cell& parent) const;

  std::uint32_t levels = 0;
  std::uint32_t path_bytes = 0;
};

}  // namespace coppice::detail
