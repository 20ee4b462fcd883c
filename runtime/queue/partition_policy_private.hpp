// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/delivery_limiter.hpp>
#include <coppice/runtime/queue/detail/event_block.hpp>
#include <coppice/runtime/queue/detail/outbox_adoption.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace coppice::detail {

class activity_results;
class partition_schedule;
class reminder_sweep;
struct outbox_row;

/// The rules in which the partitions of a queue, an inbox and an activity differ. Each partition
/// creates its policy with `outbox_source::make_policy`. The implementations are in
/// queue_policy.cpp, outbox/inbox_policy.cpp and activity/activity_queue.cpp. A `body` is an
/// encoded message.
class partition_policy {
 public:
  struct routing {
    std::uint64_t receiver = 0;  ///< see `delivery_ledger::settle`
    std::uint64_t key = 0;  ///< see `delivery_progress`
    /// Why the message must not be delivered in the order of its stored key; null: it may.
    const char* conflict = nullptr;
  };

  virtual ~partition_policy() = default;

  // ---- storage ----

  /// See `persister::always_gather`.
  virtual bool gathers_commits() const noexcept = 0;
  /// The number of messages at which the partition stops adopting outbox rows. None: the queue's
  /// partitions share its capacity.
  virtual std::optional<std::uint64_t> own_capacity() const noexcept = 0;

  // ---- outbox rows ----

  virtual outbox_adoption::source rows_to_adopt() const = 0;
  /// Whether the row holds `stored_message`s whose events the partition must extract.
  virtual bool must_unwrap(const outbox_row& row) const noexcept = 0;
  /// Whether senders learn the partition's size, so that they can be refused when it is too large.
  virtual bool reports_backlog() const noexcept { return true; }

  // ---- receivers ----

  /// Whether `receiver_of` needs the body, which a block's index does not contain.
  virtual bool schedules_by_receiver() const noexcept = 0;
  /// See `partition_schedule::event::receiver`.
  virtual std::uint32_t receiver_of(std::string_view body) const = 0;
  /// See `partition_schedule::event::sender`.
  virtual std::uint16_t sender_of(const event_row& e) const = 0;
  /// Tells the schedule how many deliveries each receiver may have in flight now.
  virtual void limit_receivers(partition_schedule& schedule) const = 0;
  /// Whether the consumer consists of actors that fail independently.
  virtual bool has_many_receivers() const noexcept = 0;

  // ---- deliveries ----

  /// The window of `early_delivery`.
  virtual std::size_t early_window() const = 0;
  /// Names the span of a decoded message that is traced.
  virtual void name_span(request& message) const = 0;
  virtual routing route(const request& message, std::uint32_t stored_key) const = 0;
  /// Null: the messages are not activities.
  virtual activity_results* results() noexcept { return nullptr; }

  // ---- reminders: the defaults are for partitions without them; times are in milliseconds ----

  /// How far ahead a scan for timed rows reads.
  virtual std::int64_t scan_horizon() const noexcept { return 0; }
  /// 0: the message is not a periodic reminder.
  virtual std::int64_t period_of(std::string_view /*body*/) const { return 0; }
  /// The message that follows the deletion of this dead letter. Empty: none does.
  virtual std::string cancellation_for(std::string_view /*body*/) const { return {}; }
  /// Null: the partition has no reminders.
  virtual reminder_sweep* sweep() noexcept { return nullptr; }
};

}  // namespace coppice::detail
