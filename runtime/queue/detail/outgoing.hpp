// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/real_bits.hpp>
#include <coppice/runtime/durable/detail/persister.hpp>
#include <coppice/supervision/groups/detail/keyed.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// The untyped part of `deliver` and of reminders.
namespace coppice::detail {

struct encoded_event {
  template <class E>
  static encoded_event of(const E& event) {
    encoded_event x{event_type_of<E>, schema_of<E>()};
    writer to{x.fields};
    encode(to, event);
    x.failure = to.failure();
    if constexpr (keyed_event<E>) x.key = key_of(event);
    return x;
  }
  std::string_view text() const noexcept {
    return {reinterpret_cast<const char*>(fields.data()), fields.size()};
  }

  const event_type& type;
  const schema& own;
  std::vector<std::byte> fields{};
  const char* failure = nullptr;  ///< why it cannot be encoded, or null
  std::optional<std::string> key{};
};

void deliver_encoded(persister& from, cell* to, const encoded_event& event);
cell_ptr find_receiver(const actor_base& here, std::string_view id,
                       std::initializer_list<const event_type*> events);

struct calendar_time {
  std::string_view cron;
  std::string_view zone = "UTC";
};

struct reminder_time {
  std::string_view name;
  std::int64_t due;  ///< in milliseconds since 1970
  std::int64_t period;
  bool is_periodic;
  bool is_relative = false;  ///< `due` is a delay from now
  const calendar_time* calendar = nullptr;  ///< replaces `due` and `period`
};

/// The latest time that fits into a reminder's key, in the year 10889.
inline constexpr std::int64_t latest_reminder = (std::int64_t{1} << 48) - 2;

/// Rounds up, so that a reminder is never early.
template <class Rep, class Period>
std::int64_t reminder_ms(std::chrono::duration<Rep, Period> time) {
  const std::chrono::duration<double, std::milli> roughly = time;
  if (magnitude_bits(roughly.count()) > infinity_bits || roughly.count() <= 1) return 1;
  if (roughly.count() >= static_cast<double>(latest_reminder)) return latest_reminder;
  const auto whole = std::chrono::floor<std::chrono::milliseconds>(time);
  return whole.count() + (whole < time ? 1 : 0);
}
std::int64_t reminder_due_in(const actor_base& here, std::chrono::milliseconds delay);

void set_reminder(persister& of, const reminder_time& when, const encoded_event& event);
bool cancel_stored_reminder(persister& of, std::string_view name);
bool has_stored_reminder(persister& of, std::string_view name);

/// The reminders of http/presence.hpp. They have their own limit, because clients could otherwise
/// use up the reminders that the actor needs in order to start or to handle `disconnected`.
inline constexpr const char* socket_lease_prefix = "coppice.socket.";
inline constexpr std::size_t max_socket_leases = 1'000;
std::size_t count_socket_leases(persister& of);

}  // namespace coppice::detail
