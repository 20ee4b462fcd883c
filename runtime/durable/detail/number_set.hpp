// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <vector>

namespace coppice::detail {

/// A set of mostly consecutive numbers. An aggregate, so that a partition's state can contain it.
struct number_set {
  struct range {
    std::uint64_t from = 0, to = 0;  ///< inclusive
  };
  std::vector<range> ranges{};

  bool has(std::uint64_t n) const noexcept { return has_any(n, n); }
  bool has_any(std::uint64_t from, std::uint64_t to) const noexcept;
  void add(std::uint64_t n) { add(n, n); }
  void add(std::uint64_t from, std::uint64_t to);
  void remove(std::uint64_t from, std::uint64_t to);
};

}  // namespace coppice::detail
