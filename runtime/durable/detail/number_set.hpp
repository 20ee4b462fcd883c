// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <vector>

namespace coppice::detail {

/// Numbers, most of them in a row. An aggregate, and so part of a lane's state.
struct number_set {
  struct range {
    std::uint64_t from = 0, to = 0;  ///< both are in it
  };
  std::vector<range> ranges{};

  bool has(std::uint64_t n) const noexcept { return has_any(n, n); }
  bool has_any(std::uint64_t from, std::uint64_t to) const noexcept;
  void add(std::uint64_t n) { add(n, n); }
  void add(std::uint64_t from, std::uint64_t to);
  void remove(std::uint64_t from, std::uint64_t to);
};

}  // namespace coppice::detail
