// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/route_hash.hpp>

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

/// Selects the node that serves a key, by rendezvous hashing. Pure: nodes with the same member list
/// agree without communicating, and a node that joins or leaves moves only its own keys. The hashes
/// must be the same in every build, or nodes would forward keys back and forth.
namespace coppice::detail {

/// A node that runs a group.
struct serving_node {
  std::uint64_t hash = 0;  ///< of its name
  bool degraded = false;  ///< chosen only if all nodes are degraded

  bool operator==(const serving_node&) const = default;
};

inline constexpr std::size_t no_node = static_cast<std::size_t>(-1);

/// The index in `all` of the node that serves the key; `no_node` if there is none.
constexpr std::size_t node_for(std::string_view key, std::span<const serving_node> all) noexcept {
  const std::uint64_t hash = route_hash(key);
  const auto score = [hash](std::uint64_t node) {
    // The last steps of SplitMix64 (Steele, Lea and Flood 2014).
    std::uint64_t x = hash ^ (node * 0x9e37'79b9'7f4a'7c15);
    x = (x ^ (x >> 30)) * 0xbf58'476d'1ce4'e5b9;
    x = (x ^ (x >> 27)) * 0x94d0'49bb'1331'11eb;
    return x ^ (x >> 31);
  };
  std::size_t best = no_node;
  std::uint64_t highest = 0;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const std::uint64_t here = score(all[i].hash);
    if (best != no_node &&
        (all[i].degraded != all[best].degraded ? all[i].degraded : here <= highest))
      continue;
    best = i;
    highest = here;
  }
  return best;
}

}  // namespace coppice::detail
