// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/replica_set_private.hpp>

#include <coppice/actors/detail/workload_private.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

bool is_running(const cell* x) { return x && x->state() == cell_state::running; }

}  // namespace

cell* group::replica_set::at(std::size_t i) const {
  if (i < options_.spec.replicas) return group_.child_at(static_cast<child_index>(i));
  const added_replica& r = added_[i - options_.spec.replicas];
  return exists(r) && !r.stopping ? r.actor.get() : nullptr;
}

std::span<const event_type* const> group::replica_set::events() const {
  for (std::size_t i = 0; i < size_; ++i)
    if (const cell* const replica = at(i)) return replica->type().events;
  return {};
}

bool group::replica_set::is_complete() const {
  bool any = false;
  for (std::size_t i = 0; i < size_; ++i) {
    if (is_running(at(i))) any = true;
    else if (i >= options_.spec.replicas) return false;
  }
  return any;
}

void group::replica_set::resize(std::uint32_t size) {
  const std::uint32_t built = options_.spec.replicas;
  size_ = size;
  added_.resize(std::max<std::size_t>(added_.size(), size - built));
  for (std::uint32_t i = 0; i < added_.size(); ++i) {
    added_replica& r = added_[i];
    if (r.stopping && exists(r)) group_.delete_if_stopped(r.index);
    if (built + i >= size_) retire(r);
    else if (!exists(r) && !start(r, built + i + 1)) size_ = built + i;
    else if (std::exchange(r.pauses, std::nullopt)) r.actor->hold_ticks(false);
  }
  while (is_shrinking() && !exists(added_.back())) added_.pop_back();
}

bool group::replica_set::start(added_replica& r, std::uint32_t number) {
  const child_index index =
      group_.start_added(options_.make_replica(), copy_spec(options_.spec, number));
  r = {cell_ptr{index == no_child ? nullptr : group_.child_at(index)}, index};
  return index != no_child;
}

void group::replica_set::retire(added_replica& r) {
  if (r.stopping || !exists(r)) return;
  const tick now = group_.cell_->now();
  if (!r.pauses) r.pauses.emplace(now, r.actor->shutdown_ms());
  r.pauses->on_time(now);
  const bool is_idle = !is_busy(*r.actor);
  r.actor->hold_ticks(is_idle || r.pauses->is_paused());
  if (!is_idle) return;
  r.stopping = true;
  group_.put_away(r.index);
}

}  // namespace coppice::detail
