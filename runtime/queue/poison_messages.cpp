// SPDX-License-Identifier: BSD-3-Clause
// Whether a partition's last owner has died: the shell around `poison_search` and `blame_token`.
//
// A new owner often opens the partition before the old one has shut down, and then the old one can
// no longer write the record. It writes a release note beside the record instead.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

constexpr tick token_poll_ms = 100;

}  // namespace

void partition::take_over() {
  owns_ = true;
  const std::uint64_t before = std::exchange(state_.owner, limiter_->incarnation);
  limiter_->outcomes.on_open(names_.index(), before != 0 && before != limiter_->incarnation,
                             here_.now(), limiter_->spec.each.count());
  std::erase_if(state_.suspects,
                [this](const queue_suspect& s) { return !schedule_.find(s.number); });
  if (before == 0 || before == limiter_->incarnation ||
      !context_of(here_).rules.suspect_after_death) {
    state_.alone = 0;
    return;
  }
  search_.on_crash(before, state_.last,
                   std::min<std::size_t>(limiter_->spec.in_hand, schedule_.size()), here_.now());
}

bool partition::admit_suspect(std::uint64_t number) {
  if (!search_.admit(number, schedule_.find(number)->receiver)) return false;
  if (!search_.has_last_chance(number) || token_.acquire(number)) return true;
  wake_at(here_.now() + token_poll_ms);
  return false;
}

void partition::poll_blame_token() {
  if (!token_.has_waiting()) return;
  for (const std::uint64_t number : token_.take_waiting()) schedule_.resume(number);
  if (token_.has_waiting()) wake_at(here_.now() + token_poll_ms);
}

void partition::end_search(std::uint64_t number, bool is_finished) {
  token_.release(number);
  if (!search_.is_listed(number)) return;
  touch();
  early_.on_other_change();
  if (const auto next = search_.on_ended(number, is_finished)) schedule_.resume(*next);
}

/// The process `life` has left a release note, so it did not die of a message.
void partition::clear_suspicion(std::uint64_t life) {
  touch();
  erase(names_.row_key('r', life));
  for (const std::uint64_t number : search_.on_released(life)) schedule_.resume(number);
}

/// A crash report has named the message that is to blame, and the quarantine refuses that one.
void partition::forget_explained_deaths() {
  core& home = here_.home();
  if (closed_ || !search_.is_active() || !home.screen) return;
  for (const std::uint64_t process : search_.dead_processes())
    if (home.screen->explains_death(static_cast<std::uint32_t>(process >> 32)))
      clear_suspicion(process);
}

void partition::watch_predecessor(tick now) {
  if (closed_ || !search_.awaits_note(now)) return;
  if (search_.begin_note_read(now)) {
    const std::uint64_t life = search_.predecessor();
    look({names_.row_key('r', life)}, [this, life](const store::record& found) {
      if (found.version != 0) clear_suspicion(life);
    });
  }
  wake_at(search_.next_note_read());
}

/// Best effort: without the note the next owner only starts more slowly, and counts one death.
void partition::release() noexcept {
  if (!std::exchange(owns_, false) || schedule_.size() == 0) return;
  auto* const change = new request_node<store::change>(
      {names_.row_key('r', limiter_->incarnation), 0, row_value(done{})});
  change->until = here_.deadline_in(poison_search::note_wait_ms);
  detail_ref::get(record_.store_address())->ask(change);
}

void partition::mark_clean_shutdown() {
  record_.will_change();
  erase(names_.row_key('r', limiter_->incarnation));
  state_.owner = 0;
  search_.on_clean_shutdown();
}

}  // namespace coppice::detail
