// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/placement_state_private.hpp>

#include <compare>
#include <cstdint>
#include <functional>
#include <optional>
#include <tuple>

namespace coppice::detail {

/// Orders the hosts of one view by their ranks. Pure. Nodes with the same view get the same order.
///
/// The *incumbents* are the established hosts with the lowest rank. A host with a better rank than
/// theirs is *on probation* until it is established too, and comes after all others meanwhile.
class ranking {
 public:
  using member_test = std::function<bool(const placement_member&)>;

  ranking() = default;
  /// Degraded hosts count only if all hosts are degraded.
  ranking(const placement_view& view, const member_test& is_degraded);

  bool is_incumbent(const placement_member& m) const noexcept;
  bool is_on_probation(const placement_member& m) const noexcept;
  /// Negative if `a` comes before `b`.
  std::strong_ordering compare(const placement_member& a, const placement_member& b) const noexcept;
  /// Whether an available host comes before `m`.
  bool is_outranked(const placement_member& m) const noexcept;
  /// Whether `m` is level with the first available host, or there is no host.
  bool is_level_with_best(const placement_member& m) const noexcept;

 private:
  /// Whether it is on probation, its turn, and its rank.
  using position = std::tuple<bool, std::uint32_t, std::uint32_t>;

  position position_of(const placement_member& m) const noexcept {
    return {is_on_probation(m), m.state.turn, m.rank};
  }

  std::optional<std::uint32_t> incumbent_rank_;
  std::optional<position> best_;
};

}  // namespace coppice::detail
