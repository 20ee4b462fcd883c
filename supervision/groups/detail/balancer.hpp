// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

/// Who of a group is given the next event. Pure.
namespace coppice::detail {

/// From the asker: on the same node, in its zone, anywhere else.
enum class nearness : std::uint8_t { home, zone, away };
enum class condition : std::uint8_t {
  well,
  doubtful,  ///< its node is suspect, not ready, or drained and the asker's own
  out  ///< it does not run, has just refused, or its node is drained
};

/// A copy at home, or all those of another node together.
struct candidate {
  nearness where = nearness::home;
  condition how = condition::well;
  std::uint32_t in_hand = 0;  ///< asks that it has been given and has not answered
  std::uint32_t most = 0;  ///< asks that it may have at a time; 0: any number

  constexpr bool free() const noexcept {
    return how != condition::out && (most == 0 || in_hand < most);
  }
  constexpr bool like(const candidate& other) const noexcept {
    return how == other.how && where == other.where;
  }
  constexpr bool better_than(const candidate& other) const noexcept {
    return how != other.how ? how < other.how : where < other.where;
  }
};

inline constexpr std::size_t no_candidate = static_cast<std::size_t>(-1);

/// Among those that are free the best condition counts first, then the way. Of several that are
/// alike it is the less busy one of two drawn by chance: nearly as even as to look for the least
/// busy, and not what all who choose at the same time agree on. Only copies at home that have a
/// limit are taken in their order, so that those which nobody needs stay idle. `chance`: any
/// number, drawn anew each time.
constexpr std::size_t choose(std::span<const candidate> all, std::uint64_t chance) noexcept {
  std::size_t best = no_candidate, alike = 0;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (!all[i].free()) continue;
    if (best == no_candidate || all[i].better_than(all[best])) best = i, alike = 0;
    alike += all[i].like(all[best]);
  }
  if (alike < 2 || (all[best].where == nearness::home && all[best].most > 0)) return best;
  const std::size_t first = chance % alike;
  const std::size_t other = (first + 1 + chance / alike % (alike - 1)) % alike;
  std::size_t a = best, b = best;
  for (std::size_t i = best, n = 0; n < alike; ++i) {
    if (!all[i].free() || !all[i].like(all[best])) continue;
    if (n == first) a = i;
    if (n == other) b = i;
    ++n;
  }
  return all[b].in_hand < all[a].in_hand ? b : a;
}

}  // namespace coppice::detail
