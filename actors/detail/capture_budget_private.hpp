// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace coppice::detail {

/// Limits how many stacks one thread captures per second. Each source of exceptions has its own
/// share, so that a crash loop does not hide the first exception of another source. Pure.
class capture_budget {
 public:
  static constexpr std::size_t max_sources = 64, captures_per_source = 32;

  bool admit(std::uintptr_t source, std::chrono::seconds now) noexcept {
    if (now != second_) {
      second_ = now;
      shares_ = {};
    }
    for (share& each : shares_) {
      if (each.throws == 0) each.source = source;
      if (each.source == source) return ++each.throws <= captures_per_source;
    }
    return false;
  }

 private:
  struct share {
    std::uintptr_t source = 0;
    std::size_t throws = 0;
  };

  std::array<share, max_sources> shares_{};
  std::chrono::seconds second_{0};
};

}  // namespace coppice::detail
