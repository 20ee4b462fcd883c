// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/reminder_verdict_private.hpp>

#include <coppice/runtime/durable/calendar_private.hpp>
#include <coppice/runtime/durable/reminder_cancellation_private.hpp>

namespace coppice::detail {

reminder_verdict judge_reminder(const stored_message& x, const reminder_recipient& actor,
                                const fault_switches& rules) {
  using enum reminder_verdict::action;
  const auto found = actor.ledger.reminders.find(x.reminder);
  const bool is_set = found != actor.ledger.reminders.end() && found->second.nonce == x.nonce;
  if (is_cancellation(x)) return {is_set && x.to == actor.key ? cancel : drop};
  // This comes first, or a singleton would take the reminder for a cancelled one.
  if (x.to != actor.key) return {reject};
  if (!is_set) return {rules.check_reminder_nonce ? drop : fire};
  if (const std::string_view zone = missing_zone_of(x); !zone.empty())
    return {.what = await_zone, .zone = zone};
  const std::int64_t due = found->second.due;
  if (due <= actor.now || !rules.check_reminder_time) return {fire};
  return {is_too_far_ahead(x, due, actor.now) ? reschedule : postpone, due - actor.now};
}

/// A reminder without a calendar keeps its phase, and waits at least one period because it may just
/// have fired.
std::int64_t reschedule_reminder(stored_message& x, std::int64_t early_by, std::int64_t now) {
  const std::int64_t skipped = calendar_suffix_in(x).empty() ? (early_by - 1) % x.period + 1 : 0;
  return advance_reminder(x, now + skipped, now);
}

}  // namespace coppice::detail
