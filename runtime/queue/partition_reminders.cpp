// SPDX-License-Identifier: BSD-3-Clause
// What keeps a periodic reminder going: after its last attempt, and after a clock was corrected.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/log.hpp>
#include <coppice/runtime/queue/outbox/reminder_sweep_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <utility>

namespace coppice::detail {

/// A retried dead letter is only a copy, and would otherwise double the reminder.
std::int64_t partition::period_of(const pending_delivery& p) const {
  return ledger_.origin_of(p.number) ? 0 : policy_->period_of(p.what.event.body);
}

/// The actor writes a reminder's next row only when its handler succeeds. Until then this message
/// serves all later periods, and a copy of it shows the failure.
void partition::give_up(pending_delivery& p, errc code, bool begun, std::string why,
                        bool kills_process) {
  if (kills_process && code == errc::crashed && here_.home().screen)
    why.insert(0, here_.home().screen->recent_stalls());
  if (period_of(p) == 0) return make_dead_letter(p, code, begun, std::move(why));
  if (p.past.tries < limiter_->spec.retry.tries) {
    touch();
    store_letter(++state_.last, p, code, begun, why);
    limit_letters();
    p.past.tries = limiter_->spec.retry.tries;
  }
  if (kills_process) end_search(p.number, true);
  retry_later(p, {retry_decision::kind::retry, code, kills_process}, begun, std::move(why));
}

void partition::sweep_reminders() {
  reminder_sweep* const sweep = policy_->sweep();
  if (!sweep || closed_) return;
  if (auto question = sweep->question(here_.now(), wall_now()))
    look(std::move(*question), [this](const store::record& page) { adopt_swept(page); });
  if (const tick next = sweep->next_read()) wake_at(next);
}

/// The actor sets a reminder that it finds too far ahead for an earlier period.
void partition::adopt_swept(const store::record& page) {
  reminder_sweep* const sweep = policy_->sweep();
  if (record_.may_suspend() || closed_) return sweep->discard();  // as in `adopt`
  const std::vector<store::piece> ahead = sweep->take(page, here_.now(), wall_now());
  for (const store::piece& row : ahead) {
    if (context_of(here_).rules.adopt_swept_reminders) {
      adopt_row(row);
    } else {
      touch();
      erase(row.key);
    }
  }
  if (!ahead.empty())
    log(actor_, log_level::warning,
        "periodic reminders were scheduled by a wall clock that was ahead, and are resumed",
        {{"queue", limiter_->spec.id}, {"reminders", ahead.size()}});
}

}  // namespace coppice::detail
