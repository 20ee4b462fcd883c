// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <doctest/doctest.h>

#include <cstdint>
#include <cstdlib>
#include <optional>

/// The seeds that a simulation plays, from `first` up to but excluding `end`.
///
///     COPPICE_SEED=n        replays this seed only, and overrides the other variables
///     COPPICE_FIRST_SEED=n  the first seed; 1 by default
///     COPPICE_SEEDS=n       the number of seeds; by default `few`, three times as many with
///                           COPPICE_CHECK, and `many` with COPPICE_SOAK
struct seeds {
  std::uint64_t first = 1, end = 1;

  seeds(std::uint64_t few, std::uint64_t many) {
    if (const auto one = variable("COPPICE_SEED")) {
      first = *one;
      end = first + 1;
      return;
    }
    const std::uint64_t usual = std::getenv("COPPICE_SOAK")    ? many
                                : std::getenv("COPPICE_CHECK") ? 3 * few
                                                               : few;
    first = variable("COPPICE_FIRST_SEED").value_or(1);
    end = first + variable("COPPICE_SEEDS").value_or(usual);
    // `./dev simulate` gives no seeds to the cases without the mark.
    if (end == first) FAIL("this case has no seeds to play; mark it with `* seeds::suite()`");
  }

  /// Marks a case in tests/simulation whose seeds `./dev simulate` divides among the cores.
  static doctest::test_suite suite() { return {"seeded"}; }

  std::uint64_t count() const { return end - first; }

  /// A third of the runs have no relays, so that a broken link keeps the nodes' views apart.
  static bool has_relays(std::uint64_t seed) { return seed % 3 != 0; }

  static bool replaying() { return variable("COPPICE_SEED").has_value(); }

 private:
  static std::optional<std::uint64_t> variable(const char* name) {
    const char* const text = std::getenv(name);
    if (!text || !*text) return std::nullopt;
    return std::strtoull(text, nullptr, 10);
  }
};
