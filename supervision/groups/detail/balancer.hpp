// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

/// Selects the replica of a group that receives the next event. Pure.
namespace coppice::detail {

/// Relative to the caller: on the same node, in the same zone, or elsewhere.
enum class locality : std::uint8_t { home, zone, away };
enum class condition : std::uint8_t {
  healthy,
  slow,  ///< it has requests in flight, and another node would probably answer much sooner
  degraded,  ///< it sheds or stalls, or its node is suspect, not ready or this drained one
  out  ///< it is not running, has just refused a request, or its node is drained
};

/// One local replica, or all replicas of another node together.
struct candidate {
  locality where = locality::home;
  condition how = condition::healthy;
  std::uint32_t in_hand = 0;  ///< requests in flight
  std::uint32_t most = 0;  ///< the limit for `in_hand`; 0: unlimited
  bool is_blocked = false;  ///< by a handler that has outlived its request
  bool is_failing = false;  ///< its last replies were errors, so being idle is no advantage

  constexpr bool free() const noexcept {
    return how != condition::out && !is_blocked && (most == 0 || in_hand < most);
  }
  constexpr bool like(const candidate& other) const noexcept {
    return how == other.how && where == other.where;
  }
  constexpr bool better_than(const candidate& other) const noexcept {
    return how != other.how ? how < other.how : where < other.where;
  }
};

inline constexpr std::size_t no_candidate = static_cast<std::size_t>(-1);

/// Ranks the free candidates by condition, then by distance. Among equals it draws two at random
/// and takes the less busy one. That balances almost as well as taking the least busy, and keeps
/// concurrent callers from all choosing the same candidate. Local replicas with a limit are instead
/// taken in order, so that surplus ones stay idle. `random_value`: a new random number for each
/// call.
constexpr std::size_t choose(std::span<const candidate> all, std::uint64_t random_value) noexcept {
  std::size_t best = no_candidate, alike = 0;
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (!all[i].free()) continue;
    if (best == no_candidate || all[i].better_than(all[best])) best = i, alike = 0;
    alike += all[i].like(all[best]);
  }
  if (alike < 2 || (all[best].where == locality::home && all[best].most > 0)) return best;
  const std::size_t first = random_value % alike;
  const std::size_t other = (first + 1 + random_value / alike % (alike - 1)) % alike;
  std::size_t a = best, b = best;
  for (std::size_t i = best, n = 0; n < alike; ++i) {
    if (!all[i].free() || !all[i].like(all[best])) continue;
    if (n == first) a = i;
    if (n == other) b = i;
    ++n;
  }
  if (all[a].is_failing != all[b].is_failing) {
    // The failing one still gets a few requests, which show when it has recovered.
    constexpr std::uint64_t one_in = 8;
    const bool is_trial = random_value / (alike * (alike - 1)) % one_in == 0;
    return all[a].is_failing && !is_trial ? b : a;
  }
  return all[b].in_hand < all[a].in_hand ? b : a;
}

}  // namespace coppice::detail
