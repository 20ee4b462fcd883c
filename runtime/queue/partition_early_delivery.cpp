// SPDX-License-Identifier: BSD-3-Clause
// Deliveries that do not wait for the partition's next commit: the shell around `early_delivery`.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// Reports a successful commit.
class deferred_checkpoint final : public deferred_output {
 public:
  deferred_checkpoint(early_delivery& to, early_delivery::checkpoint commit) noexcept
      : to_(to), commit_(commit) {}
  void release() noexcept override { to_.on_committed(commit_); }
  bool outlives() const noexcept override { return false; }

 private:
  early_delivery& to_;
  const early_delivery::checkpoint commit_;
};

}  // namespace

/// Only a durable keyed group qualifies. The delivery log of other durable consumers depends on
/// settled ranges, which are known only for the current, uncommitted state.
std::size_t partition::early_window() const {
  if (!limiter_->consumer || limiter_->source.is_inbox) return 0;
  const receiver_ptr consumer = durable_registry::of(here_.home()).receiver_at(*limiter_->consumer);
  if (!consumer || consumer->what != receiver::kind::keyed) return 0;
  return std::min(limiter_->spec.in_hand, context_of(here_).limits.early_deliveries);
}

/// Called before a commit. The changes of a suspended turn are not part of that commit.
void partition::watch_commit() {
  if (!early_.is_enabled() || early_.is_committing() || record_.in_turn()) return;
  record_.defer_to_commit(new deferred_checkpoint{
      early_, early_.begin_commit(state_.last, ledger_.floor(), here_.now())});
}

/// If `p` may be sent at once, reduces `progress` to what is committed and returns true.
bool partition::make_early(const pending_delivery& p, delivery_progress& progress) const {
  if (search_.is_listed(p.number) || p.probe || has_position(p.number) ||
      !early_.allows(p.number, p.what.event.key, schedule_.in_flight(), here_.now()))
    return false;
  progress = {
      .floor = early_.committed_floor(), .origin = progress.origin, .previous = progress.previous};
  return true;
}

}  // namespace coppice::detail
