// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Reminders: timers of a durable actor that survive passivation, failover and restarts. See
/// docs/concepts/timers.md.
///
/// Each function takes effect when the current turn is committed. A reminder replaces an earlier
/// one with its name, never fires early, and its handler's effect is committed once. `erase()`
/// cancels all. A name has 1 to 100 bytes, and an actor has at most 1,000 reminders; beyond that
/// the turn is rolled back and its request fails.

#include <coppice/actors/detail/any_argument.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/queue/detail/outgoing.hpp>

#include <chrono>
#include <string_view>

namespace coppice {

namespace detail {

template <class E, class State, class... Es>
void remind(durable<State, Es...>& actor, const reminder_time& when, const E& event) {
  constexpr bool is_own = one_of<E, Es...>, has_name = !wire_name<E>().empty();
  static_assert(is_own, "coppice: a reminder must deliver one of the actor's own events");
  static_assert(has_name || !is_own,
                "coppice: a reminder outlives this program: give its event a `static constexpr "
                "std::string_view name`");
  static_assert(storable_event<E> || !is_own || !has_name,
                "coppice: nobody gets the reply to a reminder: its event must have no reply, or "
                "`using reply = coppice::done;`");
  if constexpr (is_own && storable_event<E>) {
    persister& of = durable_turns::persister_of(actor);
    [[maybe_unused]] const auto tagged = tag_if_deferred(of, event);
    set_reminder(of, when, encoded_event::of(event));
  }
}

}  // namespace detail

/// Sets a reminder: a timer that survives passivation, failover and restarts. See
/// docs/concepts/timers.md.
///
///     remind_at(*this, "end", auction_ends, time_is_up{});
///
/// It delivers `event` to this actor at the wall time `when`, or at once if that has passed. In
/// `started()`, the same time and event as before leave the reminder and its attempts alone.
template <class E, class Duration, class State, class... Es>
void remind_at(durable<State, Es...>& actor, std::string_view name,
               std::chrono::sys_time<Duration> when, const E& event) {
  detail::remind(actor, {name, detail::reminder_ms(when.time_since_epoch()), 0, false}, event);
}

/// Sets a reminder that delivers `event` to this actor after `delay`. In `started()`, the same
/// event as before leaves the reminder alone, so that activations do not postpone it.
template <class E, class State, class... Es>
void remind_after(durable<State, Es...>& actor, std::string_view name,
                  std::chrono::milliseconds delay, const E& event) {
  detail::remind(actor, {name, detail::reminder_due_in(actor, delay), 0, false, true}, event);
}

/// Sets a periodic reminder. It first fires after one period, which is 10 ms to 10 years. After
/// several missed periods it fires once. In `started()`, the same period and event as before leave
/// the reminder's schedule alone, so that activations do not postpone it.
template <class E, class State, class... Es>
void remind_every(durable<State, Es...>& actor, std::string_view name,
                  std::chrono::milliseconds period, const E& event) {
  detail::remind(actor, {name, detail::reminder_due_in(actor, period), period.count(), true},
                 event);
}

/// Sets a calendar reminder, which works like `remind_every` but fires at the times of a cron
/// expression. The default zone is UTC. A wrong expression or zone refuses the turn with
/// `invalid`.
///
///     remind_on(*this, "report", {.cron = "30 2 * * *", .zone = "Europe/Berlin"}, report{});
template <class E, class State, class... Es>
void remind_on(durable<State, Es...>& actor, std::string_view name,
               const detail::calendar_time& when, const E& event) {
  detail::remind(actor, {name, 0, 0, true, false, &when}, event);
}

/// Cancels the reminder with this name. Returns whether there was one.
template <class State, class... Es>
bool cancel_reminder(durable<State, Es...>& actor, std::string_view name) {
  return detail::cancel_stored_reminder(detail::durable_turns::persister_of(actor), name);
}

/// Whether this actor has a reminder with this name. A one-time reminder exists until its handler
/// has succeeded, or its dead letter is deleted.
template <class State, class... Es>
bool has_reminder(durable<State, Es...>& actor, std::string_view name) {
  return detail::has_stored_reminder(detail::durable_turns::persister_of(actor), name);
}

// These overloads explain a call without `*this`.
template <bool HasActor = false>
void remind_at(detail::any_argument, detail::any_argument, detail::any_argument) {
  static_assert(HasActor,
                "coppice: `remind_at` takes the durable actor first: write "
                "`remind_at(*this, name, when, event)`");
}
template <bool HasActor = false>
void remind_after(detail::any_argument, detail::any_argument, detail::any_argument) {
  static_assert(HasActor,
                "coppice: `remind_after` takes the durable actor first: write "
                "`remind_after(*this, name, delay, event)`");
}
template <bool HasActor = false>
void remind_every(detail::any_argument, detail::any_argument, detail::any_argument) {
  static_assert(HasActor,
                "coppice: `remind_every` takes the durable actor first: write "
                "`remind_every(*this, name, period, event)`");
}
template <bool HasActor = false>
void remind_on(detail::any_argument, const detail::calendar_time&, detail::any_argument) {
  static_assert(HasActor,
                "coppice: `remind_on` takes the durable actor first: write "
                "`remind_on(*this, name, when, event)`");
}
template <bool HasActor = false>
bool cancel_reminder(detail::any_argument) {
  static_assert(HasActor,
                "coppice: `cancel_reminder` takes the durable actor first: write "
                "`cancel_reminder(*this, name)`");
  return false;
}
template <bool HasActor = false>
bool has_reminder(detail::any_argument) {
  static_assert(HasActor,
                "coppice: `has_reminder` takes the durable actor first: write "
                "`has_reminder(*this, name)`");
  return false;
}

}  // namespace coppice
