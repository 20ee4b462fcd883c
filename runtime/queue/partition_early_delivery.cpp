// SPDX-License-Identifier: BSD-3-Clause
// Deliveries that do not wait for the partition's next commit: the shell around `early_delivery`.
#include <coppice/runtime/queue/partition_private.hpp>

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
