// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/outbox/inbox_policy_private.hpp>

#include <coppice/actors/detail/trace_span.hpp>
#include <coppice/runtime/durable/outbox_buffer_private.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/durable/reminder_cancellation_private.hpp>
#include <coppice/runtime/queue/detail/partition_schedule.hpp>
#include <coppice/runtime/queue/outbox/inbox_message_private.hpp>
#include <coppice/runtime/queue/outbox/outbox_polling_private.hpp>
#include <coppice/runtime/queue/outbox/reminder_sweep_private.hpp>
#include <coppice/runtime/queue/partition_policy_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <limits>

namespace coppice::detail {

namespace {

/// Limits and isolates each receiving actor separately; see "Fairness" in docs/internals/queues.md.
class inbox_policy : public partition_policy {
 public:
  inbox_policy(delivery_limiter& inbox, const node_context& context, std::uint32_t index) noexcept
      : inbox_(inbox), context_(context), index_(index) {}

  bool gathers_commits() const noexcept override { return true; }
  /// An inbox takes all messages, because their senders are refused instead.
  std::optional<std::uint64_t> own_capacity() const noexcept override {
    return std::numeric_limits<std::uint64_t>::max();
  }

  outbox_adoption::source rows_to_adopt() const override {
    return {outbox_prefix(inbox_.source.receiver, index_), context_.limits.message_rows_per_scan,
            context_.limits.rows_added_to_scan};
  }
  bool must_unwrap(const outbox_row&) const noexcept override { return false; }

  bool schedules_by_receiver() const noexcept override { return true; }
  std::uint32_t receiver_of(std::string_view body) const override {
    return receiver_of_message(body);
  }
  std::uint16_t sender_of(const event_row& e) const override {
    return static_cast<std::uint16_t>(sender_of_message(e.body));
  }
  void limit_receivers(partition_schedule& schedule) const override {
    schedule.limit_receivers(context_.rules.share_permits
                                 ? inbox_.receiver_share()
                                 : std::max(inbox_.spec.max_in_flight / 4, 1u));
  }
  bool has_many_receivers() const noexcept override { return true; }

  std::size_t early_window() const override { return 0; }
  void name_span(request& message) const override {
    message.trace->record.name = stored_in(message).event;
  }
  /// An inbox does not know its events' types, so the receiver checks their keys.
  routing route(const request& message, std::uint32_t) const override {
    return {.receiver = route_hash(stored_in(message).to) | 1};
  }

 protected:
  delivery_limiter& inbox_;
  const node_context& context_;

 private:
  static const stored_message& stored_in(const request& message) noexcept {
    return static_cast<const request_node<stored_message>&>(message).value;
  }

  const std::uint32_t index_;
};

/// The partition of an inbox that takes reminders, and no messages.
class reminder_policy final : public inbox_policy {
 public:
  reminder_policy(delivery_limiter& inbox, const node_context& context)
      : inbox_policy(inbox, context, reminder_partition),
        sweep_(reminder_prefix(inbox.source.receiver), context.limits) {}

  /// A small capacity must not let a few failing reminders keep all others out.
  std::optional<std::uint64_t> own_capacity() const noexcept override {
    return std::max(inbox_.spec.capacity, inbox_options{}.capacity);
  }
  outbox_adoption::source rows_to_adopt() const override {
    return {.prefix = reminder_prefix(inbox_.source.receiver),
            .min_rows = context_.limits.reminder_rows_per_scan,
            .max_added_rows = context_.limits.rows_added_to_scan,
            .is_timed = true};
  }
  bool reports_backlog() const noexcept override { return false; }

  std::int64_t scan_horizon() const noexcept override { return reminder_horizon(context_.nodes); }
  std::int64_t period_of(std::string_view body) const override { return period_of_message(body); }
  /// The dead letter of a periodic reminder is only a copy.
  std::string cancellation_for(std::string_view body) const override {
    stored_message x;
    if (!read_value(body, x) || x.reminder.empty() || x.period > 0 || is_cancellation(x)) return {};
    return row_value(cancellation_of(std::move(x)));
  }
  reminder_sweep* sweep() noexcept override { return &sweep_; }

 private:
  reminder_sweep sweep_;
};

}  // namespace

std::unique_ptr<partition_policy> make_inbox_policy(delivery_limiter& inbox, const cell& here,
                                                    std::uint32_t index) {
  if (index == reminder_partition)
    return std::make_unique<reminder_policy>(inbox, context_of(here));
  return std::make_unique<inbox_policy>(inbox, context_of(here), index);
}

}  // namespace coppice::detail
