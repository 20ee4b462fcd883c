// SPDX-License-Identifier: BSD-3-Clause
// Growing and shrinking a pool: the shell around `pool_sizer`.
#include <coppice/supervision/groups/replica_router_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>

namespace coppice::detail {

/// A request may take longer than the sizer remembers its start.
void group::router::note_busy_replicas() {
  for (std::size_t i = 0; i < copies(); ++i)
    if (ledger_->in_hand[i] > 0) sizer_.on_use(i, group_.cell_->now());
}

/// Whether all workers were busy for most of the time since the last call.
bool group::router::is_scheduler_saturated() {
  const tick now = group_.cell_->now();
  const tick total = group_.cell_->home().saturated_time.load(std::memory_order_relaxed);
  const tick elapsed = now - std::exchange(load_sampled_at_, now);
  const tick saturated = total - std::exchange(saturated_time_, total);
  return saturated > 0 && 4 * saturated >= 3 * elapsed;
}

void group::router::resize() {
  resized_at_ = group_.cell_->now();
  note_busy_replicas();
  const bool is_running = group_.cell_->state() == cell_state::running;
  const bool may_grow = !is_scheduler_saturated() && is_running && replicas_.is_complete();
  const std::uint32_t before = replicas_.size(), wanted = sizer_.resize(resized_at_, may_grow);
  if (is_running) replicas_.resize(wanted);
  const std::uint32_t after = replicas_.size();
  sizer_.limit_to(after);
  if (after < wanted && !std::exchange(has_logged_limit_, true))
    log(group_, log_level::warning,
        "the pool cannot create another replica; if they have `own_thread`, raise `own_threads`",
        {{"replicas", after}});
  if (after == before) return;
  unchanged_since_ = resized_at_;
  log(group_, after > before ? "the pool has grown" : "the pool has shrunk",
      {{"from", before}, {"to", after}});
  if (registry_)
    registry_->send(
        new event_node<group_resized>({detail_ref::make<group_ref>(group_.cell_), after}));
}

}  // namespace coppice::detail
