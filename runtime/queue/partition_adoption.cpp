// SPDX-License-Identifier: BSD-3-Clause
// How a partition takes messages from senders' outboxes: the shell around `outbox_adoption`. It
// deletes their rows in the commit that enqueues them, so the version check of its record makes
// that happen once, even with two owners.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/stored_message.hpp>

namespace coppice::detail {

namespace {

constexpr tick room_poll_ms = 250;

}  // namespace

bool partition::has_room_for_rows() const noexcept {
  if (const auto capacity = policy_->own_capacity()) return schedule_.size() < *capacity;
  return quota_ ? quota_->admits(schedule_.size()) : limiter_->messages < limiter_->spec.most;
}

partition_backlog partition::look_for_rows() {
  adoption_.on_notified();
  dispatch();
  if (!policy_->reports_backlog()) return {};
  return {schedule_.size(), quota_ ? quota_->is_full() : !has_room_for_rows()};
}

void partition::scan_outbox(tick now) {
  if (closed_) return;
  if (!adoption_.is_scan_due(now)) {
    if (const tick due = adoption_.next_due()) wake_at(due);
    return;
  }
  // Another partition may make room, and does not tell this one.
  if (!has_room_for_rows()) return wake_at(now + room_poll_ms);
  // A scan before the last adoption is committed would find the same rows again.
  look(
      adoption_.begin_scan(wall_now() + policy_->scan_horizon()),
      [this](const store::record& found) { adopt(found); },
      context_of(here_).rules.scan_after_adoption);
}

void partition::adopt(const store::record& found) {
  // A commit during a command's suspended turn would store the messages, but not delete the rows.
  if (record_.may_suspend()) return adoption_.discard();
  const std::int64_t wall = wall_now();
  adoption_.take(found, here_.now(), wall, [this](const store::piece& row) {
    if (closed_ || !has_room_for_rows()) return false;
    adopt_row(row);
    return true;
  });
}

void partition::adopt_row(const store::piece& row) {
  record_.will_change();
  erase(row.key);
  outbox_row stored;
  std::uint32_t shape = schemas_.own_number();
  if (!read_value(row.value, stored)) {
    stored.messages = {{partition_schedule::no_key, row.value}};
    shape = schemas_.number_of({});  // it becomes a dead letter
  } else if (const stored_schema of{stored.shape, stored.names, stored.event};
             !of.shape.empty() && of != limiter_->event_schema.as_stored()) {
    shape = schemas_.number_of(of);
  }
  const bool unwraps = policy_->must_unwrap(stored);
  for (const outbox_row::message& message : stored.messages) {
    ++limiter_->messages;
    if (stored_message x; unwraps && read_value(message.body, x))
      append(order_hash(x.to), schemas_.number_of({x.shape, x.names, x.event}), x.fields,
             message.trace);
    else
      append(message.order, unwraps ? schemas_.number_of({}) : shape, message.body, message.trace);
  }
}

}  // namespace coppice::detail
