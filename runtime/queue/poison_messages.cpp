// SPDX-License-Identifier: BSD-3-Clause
// Whether a partition's last owner has died, and which message may have killed it.
//
// A new owner often opens the partition before the old one has shut down, and then the old one can
// no longer write the record. It writes a release note beside the record instead.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// How often, and for how long, a new owner looks for a release note that comes late.
constexpr tick note_poll_ms = 500, note_wait_ms = 15'000;

}  // namespace

void partition::take_over() {
  owns_ = true;
  opened_at_ = here_.now();
  const std::uint64_t before = std::exchange(state_.owner, limiter_->incarnation);
  const std::uint64_t alone = std::exchange(state_.alone, 0);
  if (before == 0 || before == limiter_->incarnation ||
      !context_of(here_).rules.suspect_after_death)
    return;
  predecessor_ = before;
  // An inbox has many messages in flight. If the poison is not among these, it will be next time.
  const std::uint32_t suspected = limiter_->source.is_inbox
                                      ? std::min(limiter_->spec.in_hand, queue_spec{}.in_hand)
                                      : limiter_->spec.in_hand;
  serial_deliveries_ =
      static_cast<std::uint32_t>(std::min<std::size_t>(suspected, schedule_.size()));
  if (alone == 0) return;
  auto at = std::find_if(state_.suspects.begin(), state_.suspects.end(),
                         [alone](const queue_suspect& s) { return s.number == alone; });
  if (at == state_.suspects.end()) at = state_.suspects.insert(at, queue_suspect{alone});
  if (std::find(at->deaths.begin(), at->deaths.end(), before) == at->deaths.end())
    at->deaths.push_back(before);
}

/// The process `life` has left a release note, so it did not die of a message.
void partition::clear_suspicion(std::uint64_t life) {
  touch();
  erase(key_of('r', life));
  for (queue_suspect& s : state_.suspects) std::erase(s.deaths, life);
  std::erase_if(state_.suspects, [](const queue_suspect& s) { return s.deaths.empty(); });
  if (life != predecessor_) return;
  predecessor_ = 0;
  if (!state_.suspects.empty()) return;
  serial_deliveries_ = 0;
  state_.alone = 0;
}

void partition::watch_predecessor() {
  if (predecessor_ == 0 || serial_deliveries_ == 0 || closed_) return;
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
  state_.alone = 0;
}

}  // namespace coppice::detail
