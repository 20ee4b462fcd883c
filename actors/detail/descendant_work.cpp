// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/descendant_work_private.hpp>

#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>

#include <algorithm>

namespace coppice::detail {

bool descendant_work::is_finished(cell& actor) {
  constexpr std::size_t checks_per_ms = 100;
  const ownership* const owned = actor.find_ownership();
  if (!owned || !owned->busy) return true;
  if (!members_.empty() && actor.now() < next_poll_) return false;
  for (;;) {
    std::erase_if(members_, [owned](member& m) { return has_finished(m, *owned->busy); });
    next_poll_ = actor.now() + static_cast<tick>(members_.size() / checks_per_ms);
    if (!members_.empty()) return false;
    if (rounds_ == 1) last_round_at_ = actor.now() + further_ms_;
    if (rounds_ == max_rounds || (rounds_ > 0 && actor.now() > last_round_at_)) return true;
    begin_round(actor, *owned->busy);
    rounds_ = members_.empty() ? max_rounds : rounds_ + 1;
  }
}

void descendant_work::extend(tick further_ms) noexcept {
  rounds_ = 0;
  further_ms_ = further_ms;
}

void descendant_work::begin_round(cell& actor, busy_descendants& busy) {
  // It may have results of the last round. This is read first, because it may be passing them on.
  const bool has_results = had_descendants_ && activity_of(actor).is_busy();
  auto [all, last_input] = busy.with_input_from(next_input_);
  next_input_ = last_input + 1;
  had_descendants_ = !all.empty();
  if (has_results) all.emplace_back(&actor);
  for (cell_ptr& x : all) members_.push_back({.actor = std::move(x), .progress_at = actor.now()});
}

/// Beside interleaved messages, even a handler in an endless loop does not look stuck.
bool descendant_work::has_finished(member& m, busy_descendants& busy) {
  cell& x = *m.actor;
  const accepted_work::stage stage = m.work->now;
  if (stage == accepted_work::stage::finished ||
      !(x.is_tracked() ? busy.is_busy(x) : activity_of(x).is_busy()))
    return true;
  if (stage <= accepted_work::stage::mailbox && m.handled != x.handled()) {
    m.handled = x.handled();
    m.progress_at = x.now();
  }
  if (x.now() >=
      std::max<tick>(m.progress_at + busy_descendants::max_input_handler_ms, m.work->replies_due))
    return true;
  if (m.work.use_count() == 1)  // otherwise its thread is blocked
    incarnation_ref::post_to_address(x, [&x, work = m.work]() noexcept { x.follow(*work); });
  return false;
}

}  // namespace coppice::detail
