// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/probation_private.hpp>

#include <algorithm>

namespace coppice::detail {

void probation::observe(std::span<const placement_member> members, tick now) {
  for (auto& [node, known] : records_) {
    if (!known.current) continue;
    const auto m = std::ranges::find(members, node, &placement_member::node);
    if (m == members.end()) end_stay(known, true, now);
    else if (!m->is_host() || m->has_given_up() || m->epoch != known.current->epoch)
      end_stay(known, !m->is_drained, now);
  }
  needs_time_ = false;
  for (const placement_member& m : members)
    if (m.is_host() && !m.has_given_up() && m.rank < members.front().rank) follow(m, now);
}

void probation::end_stay(record& of, bool is_loss, tick now) {
  if (of.current && now - of.current->began >= memory_ms) of.required_ms = shortest_ms;
  if (is_loss) of.required_ms = std::min(2 * of.required_ms, longest_ms);
  of.current.reset();
}

void probation::follow(const placement_member& host, tick now) {
  record& known = records_[host.node];
  stay& current = known.current ? *known.current : known.current.emplace(stay{host.epoch, now});
  if (host.is_suspect) {
    current.steady_since.reset();
    current.has_passed = false;
    return;
  }
  // A busy node is often unready for a moment, so that does not start the time again.
  if (!host.is_ready || current.has_passed) return;
  const tick since = current.steady_since.value_or(now);
  current.steady_since = since;
  current.has_passed = now - since >= known.required_ms;
  needs_time_ = needs_time_ || !current.has_passed;
}

bool probation::has_passed(std::uint32_t node) const {
  const auto found = records_.find(node);
  if (found == records_.end()) return false;
  const std::optional<stay>& current = found->second.current;
  return current && current->has_passed;
}

}  // namespace coppice::detail
