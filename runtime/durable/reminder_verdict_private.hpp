// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/outbox_ledger.hpp>
#include <coppice/supervision/groups/detail/fault_switches.hpp>
#include <coppice/supervision/groups/detail/stored_message.hpp>

#include <cstdint>
#include <string_view>

/// Whether a reminder that an inbox has delivered fires. Pure, apart from loading time zones.
namespace coppice::detail {

struct reminder_verdict {
  enum class action : std::uint8_t {
    fire,
    reject,  ///< it belongs to another key, because a singleton has replaced a keyed group
    drop,  ///< it has fired, or has been replaced or cancelled
    cancel,  ///< its dead letter was deleted; see `is_cancellation`
    await_zone,  ///< this machine lacks the time zone that its next time depends on
    postpone,  ///< it is not due yet
    reschedule  ///< only a clock that was ahead can have scheduled it; see `reschedule_reminder`
  };
  action what = action::fire;
  std::int64_t early_by = 0;  ///< in milliseconds, for `postpone` and `reschedule`
  std::string_view zone{};  ///< for `await_zone`
};

/// The actor that has received a reminder.
struct reminder_recipient {
  std::string_view key;
  const outbox_ledger& ledger;
  std::int64_t now = 0;  ///< by its own clock, in milliseconds since 1970
};

reminder_verdict judge_reminder(const stored_message& x, const reminder_recipient& actor,
                                const fault_switches& rules);

/// When a periodic reminder that is too far ahead is due instead. See `advance_reminder`.
std::int64_t reschedule_reminder(stored_message& x, std::int64_t early_by, std::int64_t now);

}  // namespace coppice::detail
