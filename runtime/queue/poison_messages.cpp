// SPDX-License-Identifier: BSD-3-Clause
// Whether a partition's last owner has died: the shell around `poison_search`.
//
// A new owner often opens the partition before the old one has shut down, and then the old one can
// no longer write the record. It writes a release note beside the record instead.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// How often, and for how long, a new owner looks for a release note that comes late.
constexpr tick note_poll_ms = 500, note_wait_ms = 15'000;
constexpr tick token_poll_ms = 100;

}  // namespace

void partition::take_over() {
  owns_ = true;
  opened_at_ = here_.now();
  const std::uint64_t before = std::exchange(state_.owner, limiter_->incarnation);
  std::erase_if(state_.suspects,
                [this](const queue_suspect& s) { return !schedule_.find(s.number); });
  if (before == 0 || before == limiter_->incarnation ||
      !context_of(here_).rules.suspect_after_death) {
    state_.alone = 0;
    return;
  }
  predecessor_ = before;
  search_.on_crash(before, state_.last,
                   std::min<std::size_t>(limiter_->spec.in_hand, schedule_.size()));
}

/// Every partition with a suspect in flight blames it for a crash. So that one crash makes only one
/// dead letter, a suspect's last chance needs the node's only token.
bool partition::admit_suspect(std::uint64_t number) {
  if (!search_.admit(number, schedule_.find(number)->receiver)) return false;
  if (!search_.has_last_chance(number)) return true;
  if (!queue_registry::of(here_.home()).is_blame_token_taken.exchange(true)) {
    holds_token_ = number;
    return true;
  }
  await_token_.push_back(number);
  wake_at(here_.now() + token_poll_ms);
  return false;
}

void partition::poll_blame_token() {
  if (await_token_.empty()) return;
  if (queue_registry::of(here_.home()).is_blame_token_taken)
    return wake_at(here_.now() + token_poll_ms);
  for (const std::uint64_t number : std::exchange(await_token_, {})) schedule_.resume(number);
}

void partition::release_blame_token(std::uint64_t number) {
  if (holds_token_ == 0 || number != holds_token_) return;
  holds_token_ = 0;
  queue_registry::of(here_.home()).is_blame_token_taken = false;
}

void partition::end_search(std::uint64_t number, bool is_finished) {
  release_blame_token(number);
  if (!search_.is_listed(number)) return;
  touch();
  early_.on_other_change();
  if (const auto next = search_.on_ended(number, is_finished)) schedule_.resume(*next);
}

/// The process `life` has left a release note, so it did not die of a message.
void partition::clear_suspicion(std::uint64_t life) {
  touch();
  erase(key_of('r', life));
  for (const std::uint64_t number : search_.on_released(life, life == predecessor_))
    schedule_.resume(number);
  if (life == predecessor_) predecessor_ = 0;
}

void partition::watch_predecessor() {
  if (predecessor_ == 0 || !search_.is_active() || closed_) return;
  const tick now = here_.now();
  if (now > opened_at_ + note_wait_ms) return;
  if (now >= check_predecessor_at_) {
    check_predecessor_at_ = now + note_poll_ms;
    look({key_of('r', predecessor_)}, [this, life = predecessor_](const store::record& found) {
      if (found.version != 0) clear_suspicion(life);
    });
  }
  wake_at(check_predecessor_at_);
}

/// Best effort: without the note the next owner only starts more slowly, and counts one death.
void partition::release() noexcept {
  if (!std::exchange(owns_, false) || schedule_.size() == 0) return;
  auto* const change =
      new request_node<store::change>({key_of('r', limiter_->incarnation), 0, row_value(done{})});
  change->until = here_.deadline_in(note_wait_ms);
  detail_ref::get(record_.store_address())->ask(change);
}

void partition::mark_clean_shutdown() {
  record_.will_change();
  erase(key_of('r', limiter_->incarnation));
  state_.owner = 0;
  search_.on_clean_shutdown();
}

}  // namespace coppice::detail
