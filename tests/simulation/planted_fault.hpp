// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/forwarded_ask_private.hpp>

#include <cstdint>
#include <cstdio>
#include <functional>

/// Turns one of the runtime's rules off until the end of the scope.
class planted_fault {
 public:
  using rule = bool coppice::detail::group_rules::*;

  explicit planted_fault(rule off) : off_(off) { coppice::detail::rules.*off_ = false; }
  ~planted_fault() { coppice::detail::rules.*off_ = true; }
  planted_fault(const planted_fault&) = delete;
  planted_fault& operator=(const planted_fault&) = delete;

 private:
  rule off_;
};

/// Searches for a seed that `fails` while the rule is off. Any change in scheduling changes which
/// seeds fail, so a planted fault should show in at least one seed in 30.
inline bool some_seed_fails_without(planted_fault::rule off,
                                    const std::function<bool(std::uint64_t)>& fails) {
  constexpr std::uint64_t last_seed = 500;
  const planted_fault planted{off};
  for (std::uint64_t seed = 1; seed <= last_seed; ++seed) {
    if (!fails(seed)) continue;
    std::printf("the planted fault shows at seed %llu\n", static_cast<unsigned long long>(seed));
    return true;
  }
  return false;
}
