// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string_view>

/// The sizes, computations and expected results of the workloads. savina.erl repeats them.
namespace savina {

inline constexpr std::uint32_t ring_size = 100, ring_hops = 100'000;
inline constexpr std::uint32_t counted = 1'000'000;
inline constexpr std::uint32_t receivers = 60, messages_each = 10'000;
inline constexpr std::uint32_t created = 40'000;
inline constexpr std::uint32_t fib_of = 25;
inline constexpr std::uint32_t skynet_leaves = 1'000'000, skynet_fan_out = 10;
inline constexpr std::uint32_t creatures = 100, meetings = 200'000;
inline constexpr std::uint32_t big_size = 120, big_pings = 20'000;
inline constexpr std::uint32_t seats = 20, meals = 10'000;
inline constexpr std::uint32_t accounts = 1'000, transfers = 50'000;
inline constexpr std::uint32_t solvers = 20, board_size = 12, split_depth = 4;
inline constexpr std::uint32_t long_lived = 20'000, short_lived = 100'000;
inline constexpr std::uint32_t gathers = 200, gather_steps = 300'000;
inline constexpr std::uint32_t sessions = 200, services = 8, calls_each = 1'000, call_steps = 1'000;

/// A run ends when its actors have reported `reports` values, which must add up to `sum`.
struct workload {
  std::string_view name;
  std::int64_t reports = 0, sum = 0;
};

constexpr std::int64_t sum_below(std::int64_t n) { return n * (n - 1) / 2; }

/// The row `NAME_VARIANT` has the result of the workload `NAME`.
inline constexpr workload workloads[] = {
    {"ring", 1, sum_below(ring_size) * (ring_hops / ring_size)},
    {"counting", 1, sum_below(counted)},
    {"throughput", receivers, sum_below(messages_each) * receivers},
    {"create", created, sum_below(created)},
    {"fib", 1, 75'025},
    {"chameneos", creatures, std::int64_t{meetings} * 2},
    {"big", big_size, std::int64_t{big_size} * big_pings},
    {"philosophers", seats, std::int64_t{seats} * meals},
    {"banking", accounts, 7'487'043'365},  // each balance times the index of its account
    {"nqueens", 1, 14'200},
    {"skynet", 1, sum_below(skynet_leaves)},
    {"churn", short_lived, sum_below(short_lived)},
    {"gather", 1, 2 * sum_below(gathers)},
    {"audit", 1, sum_below(calls_each) * sessions},
};

/// A linear congruential generator whose products fit into Erlang's small integers.
struct generator {
  std::uint32_t state = 1;

  std::uint32_t below(std::uint32_t n) {
    state = state * 1'664'525U + 1'013'904'223U;
    return (state >> 8) % n;
  }
};

/// Uses CPU time in a loop that the compiler cannot remove.
inline void work(std::uint32_t steps) {
  generator random;
  for (std::uint32_t i = 0; i < steps; ++i) {
    random.below(1);
    asm volatile("" : "+r"(random.state));
  }
}

/// Returns `value` after computing a sine, which is the work of Savina's fork-join actors.
inline std::int64_t after_sine(std::int64_t value) {
  return std::sin(37.2 + static_cast<double>(value & 1)) < 2 ? value : 0;
}

inline std::uint32_t mixed_colour(std::uint32_t a, std::uint32_t b) {
  return a == b ? a : 3 - a - b;
}

/// The two forks of a philosopher, as a set of bits.
inline std::uint32_t forks_of(std::uint32_t seat) { return 1U << seat | 1U << (seat + 1) % seats; }

struct payment {
  std::uint32_t from = 0, to = 0;
  std::int64_t amount = 0;
};

/// Money moves only to a higher index, so accounts never wait for each other in a cycle.
inline payment next_payment(generator& random) {
  const std::uint32_t from = random.below(accounts * 8 / 10);
  const std::uint32_t to = from + std::max(1U, random.below(accounts - from));
  return {from, to, random.below(1'000)};
}

/// The columns of the queens in the first `depth` rows.
struct board {
  std::array<std::uint8_t, board_size> columns{};
  std::uint32_t depth = 0;

  bool is_safe(int column) const {
    for (std::uint32_t back = 1; back <= depth; ++back) {
      const int distance = std::abs(columns[depth - back] - column);
      if (distance == 0 || distance == static_cast<int>(back)) return false;
    }
    return true;
  }
};

/// Above `split_depth`, passes each extension of `b` by one queen to `split`. From there on, calls
/// `solved` for each solution.
template <class Split, class Solved>
void extend(const board& b, const Split& split, const Solved& solved) {
  if (b.depth == board_size) return solved();
  for (std::uint32_t column = 0; column < board_size; ++column) {
    if (!b.is_safe(static_cast<int>(column))) continue;
    board next = b;
    next.columns[next.depth++] = static_cast<std::uint8_t>(column);
    if (b.depth < split_depth) split(next);
    else extend(next, split, solved);
  }
}

}  // namespace savina
