// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/supervision/groups/detail/stored_message.hpp>

#include <cctz/time_zone.h>

#include <array>
#include <optional>

namespace coppice::detail {

/// A cron expression in a time zone. Times are in milliseconds since 1970. Pure, once the zone has
/// been loaded.
class cron_schedule {
 public:
  /// Fails with an invalid request.
  static result<cron_schedule> parse(std::string_view cron, std::string_view zone);
  /// Nothing: it is no calendar reminder, or this machine lacks its zone.
  static std::optional<cron_schedule> of(const stored_message& reminder);

  static constexpr std::int64_t never = INT64_MAX;
  std::int64_t next_after(std::int64_t time) const;

 private:
  struct field {
    std::uint64_t values = 0;  ///< one bit each
    bool is_wildcard = false;  ///< it begins with `*`
    bool has(int value) const noexcept { return (values >> value & 1) != 0; }
  };
  enum position : std::uint8_t { minute, hour, day, month, weekday };
  bool includes(cctz::civil_day date) const;

  std::array<field, 5> fields_{};
  cctz::time_zone zone_;
};

/// A calendar reminder is a periodic one, with the schedule appended to its `from`, where release
/// 0.3 preserves it.
std::string calendar_suffix(std::string_view cron, std::string_view zone);
/// Empty for any other message.
std::string_view calendar_suffix_in(const stored_message& x) noexcept;

/// Whether this machine has the zone's file now.
bool is_zone_installed(std::string_view name);
/// The zone of a calendar reminder, if this machine lacks it; otherwise empty.
std::string_view missing_zone_of(const stored_message& x);
/// Names the zone, and says how to install it.
std::string missing_zone_text(std::string_view zone);

/// When a periodic reminder that was `due` is due again. Updates the period of a calendar reminder.
std::int64_t advance_reminder(stored_message& x, std::int64_t due, std::int64_t now);
/// Whether it is periodic, and only a clock that was ahead can have scheduled it for `due`.
bool is_too_far_ahead(const stored_message& x, std::int64_t due, std::int64_t now);

}  // namespace coppice::detail
