// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/outbox/outgoing_private.hpp>

#include <coppice/actors/detail/deferral_scope.hpp>
#include <coppice/actors/detail/lasting_limit_private.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/durable/calendar_private.hpp>
#include <coppice/runtime/queue/admission_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::size_t longest_reminder_name = 100, max_reminders = 1'000;
constexpr std::int64_t shortest_period = 10, longest_period = std::int64_t{3'650} * 86'400'000;

bool has_room_for_reminder(const outbox_buffer& outbox, std::string_view name) {
  const std::size_t all = outbox.reminder_count();
  if (all < std::min(max_reminders, max_socket_leases) || outbox.has_reminder(name)) return true;
  const std::size_t leases = outbox.reminders_with_prefix(socket_lease_prefix);
  return name.starts_with(socket_lease_prefix) ? leases < max_socket_leases
                                               : all - leases < max_reminders;
}

result<void> check_reminder(const outbox_buffer& outbox, const reminder_time& when,
                            const encoded_event& event) {
  const auto refuse = [](std::string why) {
    return error_access::declined(error{errc::invalid, std::move(why)});
  };
  if (when.name.empty() || when.name.size() > longest_reminder_name)
    return refuse("a reminder's name must have 1 to 100 bytes; this one has " +
                  std::to_string(when.name.size()));
  if (when.name.starts_with(collection_head_prefix))
    return refuse("a reminder's name must not begin with a zero byte and 'rows'");
  if (when.is_periodic && !when.calendar &&
      (when.period < shortest_period || when.period > longest_period))
    return refuse("a reminder's period must be from 10 ms to 10 years; this one is " +
                  std::to_string(when.period) + " ms");
  if (!has_room_for_reminder(outbox, when.name))
    return exceeded(
        lasting_limit::request,
        "an actor can have at most 1000 reminders: keep the times in its state, and set "
        "one reminder for the earliest");
  if (auto fits = check_storable(event.type, event.own, event.text(), event.failure); !fits)
    return fits;
  return check_turn_size(outbox, event.fields.size());
}

/// Whether a call in `started()` repeats the one that has set the reminder for `due`. Replacing a
/// reminder that is due would cancel the delivery that has activated or restarted the actor, and
/// would reset its attempts.
bool is_unchanged(const reminder_time& when, std::int64_t due, std::int64_t now) {
  if (when.is_periodic || when.is_relative || when.due == due) return true;
  return due <= now && when.due <= now + 1;  // times are rounded up
}

/// Returns when it is first due.
result<std::int64_t> apply_calendar(stored_message& to, const calendar_time& when,
                                    std::int64_t now) {
  const auto schedule = cron_schedule::parse(when.cron, when.zone);
  if (!schedule) return schedule.error();
  if (schedule->next_after(now) == cron_schedule::never)
    return invalid_request("all times of the cron expression are skipped in its time zone");
  to.from += calendar_suffix(when.cron, when.zone);
  to.period = longest_period;
  return advance_reminder(to, now, now);
}

}  // namespace

std::int64_t reminder_due_in(const actor_base& here, std::chrono::milliseconds delay) {
  const std::int64_t from = reminder_ms(wall_time(here).time_since_epoch());
  return from + std::clamp<std::int64_t>(delay.count(), 0, latest_reminder - from);
}

void set_reminder(persister& of, const reminder_time& when, const encoded_event& event) {
  of.check_in_turn();
  outbox_buffer& outbox = of.outbox();
  stored_message message{of.key(),
                         outbox.sender(),
                         std::string{event.type.wire_name},
                         event.own.shape,
                         event.own.names,
                         std::string{event.text()},
                         std::string{when.name},
                         0,
                         when.period};
  std::int64_t due = when.due;
  if (when.calendar) {
    const auto first = apply_calendar(message, *when.calendar, of.wall_now());
    if (!first) return of.refuse_turn(error_access::declined(first.error()));
    due = *first;
  }
  bool keeps_time = false;
  if (of.turn_trigger() == persister::trigger::start) {
    const auto earlier = outbox.due_of_same_reminder(message);
    keeps_time = earlier && is_unchanged(when, *earlier, of.wall_now());
    if (keeps_time) due = *earlier;
  }
  // An event with another schema may be unreadable for this build, so it is written again.
  if (keeps_time && outbox.has_same_schema(message)) return;
  of.will_add_rows();
  if (const auto valid = check_reminder(outbox, when, event); !valid)
    return of.refuse_turn(valid.error());
  of.will_store(of.group_id(), {data_role::reminder, &event.own});
  outbox.set_reminder(std::move(message), due, pack_context({.deferral = outgoing_deferral()}));
}

bool cancel_stored_reminder(persister& of, std::string_view name) {
  if (!has_stored_reminder(of, name)) return false;
  of.will_add_rows();
  of.outbox().cancel_reminder(name);
  return true;
}

bool has_stored_reminder(persister& of, std::string_view name) {
  of.check_in_turn();
  return of.outbox().has_reminder(name);
}

std::size_t count_socket_leases(persister& of) {
  return of.outbox().reminders_with_prefix(socket_lease_prefix);
}

}  // namespace coppice::detail
