// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/system.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <cstdint>
#include <cstdio>
#include <functional>
#include <utility>

/// Turns one of the runtime's rules off in the systems that start before the end of the scope.
class planted_fault {
 public:
  using rule = bool coppice::detail::fault_switches::*;

  /// Null: all rules are on.
  explicit planted_fault(rule off) : outer_(std::exchange(current_, off)) {}
  ~planted_fault() { current_ = outer_; }
  planted_fault(const planted_fault&) = delete;
  planted_fault& operator=(const planted_fault&) = delete;

  /// The rules, for a part that runs outside a system.
  static coppice::detail::fault_switches rules() {
    coppice::detail::fault_switches all;
    if (current_) all.*current_ = false;
    return all;
  }
  static bool is_planted() { return current_ != nullptr; }

  /// To be called for each process before it builds its tree.
  static void apply_to(coppice::system& home) {
    if (current_)
      coppice::detail::context_of(coppice::detail::core_of(home)).rules.*current_ = false;
  }

 private:
  static inline rule current_ = nullptr;
  rule outer_;
};

/// Searches for a seed that `fails` while the rule is off. Any change in scheduling changes which
/// seeds fail, so a planted fault should show in at least one seed in 30. The search begins at
/// `likely`, where the fault was last seen, and wraps around.
inline bool some_seed_fails_without(planted_fault::rule off,
                                    const std::function<bool(std::uint64_t)>& fails,
                                    std::uint64_t likely = 1) {
  constexpr std::uint64_t last_seed = 500;
  const planted_fault planted{off};
  for (std::uint64_t tried = 0; tried < last_seed; ++tried) {
    const std::uint64_t seed = (likely - 1 + tried) % last_seed + 1;
    if (!fails(seed)) continue;
    std::printf("the planted fault shows at seed %llu\n", static_cast<unsigned long long>(seed));
    return true;
  }
  return false;
}
