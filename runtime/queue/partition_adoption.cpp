// SPDX-License-Identifier: BSD-3-Clause
// How a partition takes messages from senders' outboxes. It deletes their rows in the commit that
// enqueues them, so the version check of its record makes that happen once, even with two owners.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/runtime/durable/outbox_buffer_private.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/runtime/queue/outbox/outbox_polling_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

constexpr tick room_poll_ms = 250;

}  // namespace

bool partition::takes_reminders() const noexcept {
  return limiter_->source.is_inbox && lane_ == reminder_partition;
}

/// An inbox takes all messages, because their senders are refused instead. A small `most` must not
/// let a few failing reminders keep all others out.
bool partition::has_room_for_rows() const noexcept {
  if (takes_reminders()) return schedule_.size() < std::max(limiter_->spec.most, inbox_spec{}.most);
  if (limiter_->source.is_inbox) return true;
  return quota_ ? quota_->admits(schedule_.size()) : limiter_->messages < limiter_->spec.most;
}

partition_backlog partition::look_for_rows() {
  if (scan_ == outbox_scan::idle) scan_ = outbox_scan::wanted;
  if (scan_ == outbox_scan::running) scan_ = outbox_scan::running_and_wanted;
  dispatch();
  if (takes_reminders()) return {};
  return {schedule_.size(), quota_ ? full_until_ != 0 : !has_room_for_rows()};
}

void partition::scan_outbox() {
  const std::string& receiver = limiter_->source.receiver;
  if (receiver.empty() || closed_) return;
  if (scan_ == outbox_scan::idle && next_reminder_ != 0) {
    if (next_reminder_ > here_.now()) return wake_at(next_reminder_);
    scan_ = outbox_scan::wanted;
  }
  if (scan_ != outbox_scan::wanted) return;
  // Another partition may make room, and does not tell this one.
  if (!has_room_for_rows()) return wake_at(here_.now() + room_poll_ms);
  scan_ = outbox_scan::running;
  const internal_limits& limits = context_of(here_).limits;
  store::look question;
  if (takes_reminders()) {
    question = {{}, limits.reminder_rows_per_scan + rows_per_scan_, reminder_prefix(receiver)};
    question.to =
        key_at_time(question.from, wall_now() + reminder_horizon(context_of(here_).nodes));
  } else {
    question = {{}, limits.message_rows_per_scan + rows_per_scan_, outbox_prefix(receiver, lane_)};
    question.to = end_of_prefix(question.from);
  }
  // A scan before the last adoption is committed would find the same rows again.
  look(
      std::move(question), [this](const store::record& found) { adopt(found); },
      context_of(here_).rules.scan_after_adoption);
}

void partition::adopt(const store::record& found) {
  // A commit during a command's suspended turn would store the messages, but not delete the rows.
  if (record_.may_suspend()) {
    scan_ = outbox_scan::wanted;
    return;
  }
  bool again = scan_ == outbox_scan::running_and_wanted;
  const std::string reminders = takes_reminders() ? reminder_prefix(limiter_->source.receiver) : "";
  const std::int64_t now = wall_now();
  std::uint32_t adopted = 0;
  std::size_t bytes = 0;
  next_reminder_ = 0;
  for (const store::piece& row : found.rows) {
    if (const std::int64_t due = takes_reminders() ? time_in_key(row.key, reminders) : 0;
        due > now) {
      next_reminder_ = here_.now() + (due - now);
      break;
    }
    if (closed_ || !has_room_for_rows()) {
      again = true;
      break;
    }
    adopt_row(row);
    ++adopted;
    bytes += row.value.size();
  }
  const internal_limits& limits = context_of(here_).limits;
  const std::uint32_t fewest =
      takes_reminders() ? limits.reminder_rows_per_scan : limits.message_rows_per_scan;
  const bool was_cut_short = adopted == fewest + rows_per_scan_ || bytes > store::max_row_bytes / 8;
  rows_per_scan_ =
      was_cut_short ? std::min(3 * adopted, limits.rows_added_to_scan) : rows_per_scan_ / 2;
  scan_ = again || was_cut_short ? outbox_scan::wanted : outbox_scan::idle;
}

void partition::adopt_row(const store::piece& row) {
  record_.will_change();
  erase(row.key);
  outbox_row stored;
  std::uint32_t shape = shape_;
  if (!read_value(row.value, stored)) {
    stored.messages = {{partition_schedule::no_key, row.value}};
    shape = shape_number({});  // it becomes a dead letter
  } else if (const stored_schema of{stored.shape, stored.names, stored.event};
             !of.shape.empty() && of != limiter_->event_schema.as_stored()) {
    shape = shape_number(of);
  }
  // The sender's build had a durable group with this queue's id.
  const bool is_for_inbox = stored.shape.empty() && !limiter_->source.is_inbox;
  for (const outbox_row::message& message : stored.messages) {
    ++limiter_->messages;
    if (stored_message x; is_for_inbox && read_value(message.body, x))
      append(order_hash(x.to), shape_number({x.shape, x.names, x.event}), x.fields, message.trace);
    else
      append(message.order, is_for_inbox ? shape_number({}) : shape, message.body, message.trace);
  }
}

}  // namespace coppice::detail
