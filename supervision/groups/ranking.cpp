// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/ranking_private.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// A host that cannot start the singleton must not make a better one wait.
bool may_be_incumbent(const placement_member& m) {
  return m.is_host() && m.state.is_established && !m.has_given_up();
}

template <class T>
void lower(std::optional<T>& lowest, const T& value) {
  lowest = std::min(lowest.value_or(value), value);
}

}  // namespace

ranking::ranking(const placement_view& view, const member_test& is_degraded) {
  for (const placement_member& m : view.members)
    if (may_be_incumbent(m)) lower(incumbent_rank_, m.rank);
  std::optional<position> best_degraded;
  for (const placement_member& m : view.members)
    if (m.is_host()) lower(is_degraded(m) ? best_degraded : best_, position_of(m));
  if (!best_) best_ = best_degraded;
}

bool ranking::is_incumbent(const placement_member& m) const noexcept {
  return may_be_incumbent(m) && m.rank == incumbent_rank_;
}

bool ranking::is_on_probation(const placement_member& m) const noexcept {
  return !m.state.is_established && incumbent_rank_ && m.rank < *incumbent_rank_;
}

std::strong_ordering ranking::compare(const placement_member& a,
                                      const placement_member& b) const noexcept {
  return position_of(a) <=> position_of(b);
}

bool ranking::is_outranked(const placement_member& m) const noexcept {
  return best_ && *best_ < position_of(m);
}

bool ranking::is_level_with_best(const placement_member& m) const noexcept {
  return !best_ || *best_ == position_of(m);
}

}  // namespace coppice::detail
