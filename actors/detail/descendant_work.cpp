// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/descendant_work_private.hpp>

#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>

#include <algorithm>

namespace coppice::detail {

bool descendant_work::is_finished(cell& actor) {
  constexpr std::size_t checks_per_ms = 100;
  if (!members_.empty() && actor.now() < next_poll_) return false;
  for (;;) {
    std::erase_if(members_, [this](member& m) {
      if (!has_finished(m)) return false;
      finished_[m.actor->number()] = m.actor->handled();
      return true;
    });
    next_poll_ = actor.now() + static_cast<tick>(members_.size() / checks_per_ms);
    if (!members_.empty()) return false;
    if (round_ == last_round_) return true;
    begin_round(actor);
    if (members_.empty()) last_round_ = round_;
  }
}

void descendant_work::extend() noexcept {
  last_round_ = round_ + max_rounds;
  single_message_round_ = round_ + 1;
}

void descendant_work::begin_round(cell& actor) {
  ++round_;
  const ownership* const owned = actor.find_ownership();
  if (!owned || !owned->busy) return;
  std::vector<cell_ptr> all = owned->busy->list();
  if (round_ == 1) finished_[actor.number()] = actor.handled();
  else all.emplace_back(&actor);  // its descendants may have sent it their results
  for (cell_ptr& x : all)
    if (takes_part(*x, actor))
      members_.push_back({.actor = std::move(x), .progress_at = actor.now()});
  if (round_ == 1 || round_ == single_message_round_) newest_ = owned->last_spawned;
}

bool descendant_work::takes_part(const cell& x, const cell& actor) const {
  if (const auto before = finished_.find(x.number()); before != finished_.end()) {
    // A loop may always have one message to itself waiting.
    const std::uint32_t backlog = round_ == single_message_round_ && x.is_owned() ? 1 : 2;
    return x.depth() >= backlog && x.handled() != before->second;
  }
  // The actor's own later work has spawned it, such as the next of an endless series of polls.
  const bool is_later = round_ != 1 && round_ != single_message_round_ && x.parent() == &actor &&
                        x.number() > newest_;
  return !is_later && activity_of(x).is_busy();
}

/// A descendant that neither gets on with its mailbox nor owes a reply may be in an endless loop.
bool descendant_work::has_finished(member& m) {
  cell& x = *m.actor;
  const accepted_work::stage stage = m.work->now;
  if (stage == accepted_work::stage::finished || !activity_of(x).is_busy()) return true;
  if (stage <= accepted_work::stage::mailbox && m.handled != x.handled()) {
    m.handled = x.handled();
    m.progress_at = x.now();
  }
  if (x.now() >=
      std::max<tick>(m.progress_at + accepted_work::background_handler_ms, m.work->replies_due))
    return true;
  if (m.work.use_count() == 1)  // otherwise its thread is blocked
    incarnation_ref::post_to_address(x, [&x, work = m.work]() noexcept { x.follow(*work); });
  return false;
}

}  // namespace coppice::detail
