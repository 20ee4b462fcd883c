// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/outbox_buffer_private.hpp>

#include <coppice/actors/detail/trace_span.hpp>
#include <coppice/runtime/durable/calendar_private.hpp>
#include <coppice/runtime/durable/detail/order_hash.hpp>
#include <coppice/runtime/durable/reminder_identity_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// Counted for each message and reminder, so that empty ones are bounded too.
constexpr std::size_t outbox_overhead = 64;

}  // namespace

outgoing_message message_for_inbox(std::shared_ptr<receiver_backlog> to,
                                   const stored_message& message, std::string_view order) {
  // One partition for each receiving actor keeps that actor's deduplication table small.
  const auto partition =
      static_cast<std::uint32_t>(1 + route_hash(message.to) % (inbox_partitions - 1));
  return {std::move(to),
          partition,
          {},
          {},
          {order_hash(order), row_value(message), current_packed_context()}};
}

outbox_buffer::outbox_buffer(std::shared_ptr<receiver_backlog> own_group, std::string sender,
                             outbox_ledger& ledger, std::size_t max_row_bytes)
    : own_group_(std::move(own_group)),
      sender_(std::move(sender)),
      ledger_(ledger),
      max_row_bytes_(max_row_bytes),
      reminder_count_(ledger.reminders.size()) {}

outbox_buffer::~outbox_buffer() {
  for (const auto& [prefix, x] : open_rows_) x.notice.to->unreported -= x.notice.messages;
}

// ---- the current turn ---------------------------------------------------------------------------

void outbox_buffer::add(outgoing_message x) {
  turn_bytes_ += x.message.body.size() + outbox_overhead;
  turn_messages_.push_back(std::move(x));
}

bool outbox_buffer::has_turn_messages_for(const receiver_backlog& to) const noexcept {
  return std::any_of(turn_messages_.rbegin(), turn_messages_.rend(),
                     [&to](const outgoing_message& x) { return x.to.get() == &to; });
}

bool outbox_buffer::has_reminder(std::string_view name) const {
  const auto changed = turn_reminders_.find(name);
  return changed != turn_reminders_.end() ? changed->second.has_value()
                                          : ledger_.reminders.contains(name);
}

std::size_t outbox_buffer::reminders_with_prefix(std::string_view prefix) const {
  std::size_t count = 0;
  for (const auto& x : ledger_.reminders)
    count += x.first.starts_with(prefix) && !turn_reminders_.contains(x.first);
  for (const auto& x : turn_reminders_) count += x.first.starts_with(prefix) && x.second;
  return count;
}

std::optional<std::int64_t> outbox_buffer::due_of_same_reminder(const stored_message& x) const {
  const auto found = ledger_.reminders.find(x.reminder);
  if (turn_reminders_.contains(x.reminder) || found == ledger_.reminders.end() ||
      !is_same_reminder(found->second, x))
    return std::nullopt;
  return found->second.due;
}

bool outbox_buffer::has_same_schema(const stored_message& x) const {
  const auto found = ledger_.reminders.find(x.reminder);
  return found != ledger_.reminders.end() && found->second.schema == reminder_hashes(x);
}

void outbox_buffer::set_reminder(stored_message x, std::int64_t due, std::string context) {
  reminder_count_ += !has_reminder(x.reminder);
  turn_bytes_ += x.fields.size() + outbox_overhead;
  std::optional<new_reminder>& slot = turn_reminders_[x.reminder];
  slot = new_reminder{std::move(x), due, std::move(context)};
}

void outbox_buffer::cancel_reminder(std::string_view name) {
  if (!has_reminder(name)) return;
  --reminder_count_;
  turn_reminders_[std::string{name}].reset();
}

void outbox_buffer::cancel_all_reminders() {
  turn_reminders_.clear();
  for (const auto& [name, reminder] : ledger_.reminders) turn_reminders_[name];
  reminder_count_ = 0;
}

void outbox_buffer::finish_reminder(const stored_message& fired, std::int64_t now) {
  const auto found = ledger_.reminders.find(fired.reminder);
  if (turn_reminders_.contains(fired.reminder) || found == ledger_.reminders.end() ||
      found->second.nonce != fired.nonce)
    return;
  if (fired.period <= 0) return cancel_reminder(fired.reminder);
  stored_message next = fired;
  const std::int64_t due = advance_reminder(next, found->second.due, now);
  set_reminder(std::move(next), due);
}

void outbox_buffer::discard_turn() noexcept {
  turn_messages_.clear();
  turn_reminders_.clear();
  reminder_count_ = ledger_.reminders.size();
  turn_bytes_ = 0;
}

// ---- staging ------------------------------------------------------------------------------------

std::uint64_t outbox_buffer::next_counter(std::uint64_t now) noexcept {
  return ledger_.counter = std::max(ledger_.counter + 1, now);
}

void outbox_buffer::stage_turn(std::uint64_t now) {
  for (outgoing_message& x : turn_messages_) stage_message(std::move(x), now);
  for (auto& [name, x] : turn_reminders_) stage_reminder(name, std::move(x), now);
  turn_messages_.clear();
  turn_reminders_.clear();
  staged_bytes_ += std::exchange(turn_bytes_, 0);
}

void outbox_buffer::stage_message(outgoing_message&& x, std::uint64_t now) {
  auto& [prefix, open] =
      *open_rows_.try_emplace(outbox_prefix(x.to->id, x.partition), open_row{{x.to, x.partition}})
           .first;
  if (open.bytes > max_row_bytes_ || open.row.shape != x.shape || open.row.names != x.names ||
      open.row.event != x.event) {
    close(prefix, open, now);
    open.row = {std::move(x.shape), std::move(x.names), {}, std::move(x.event)};
  }
  open.bytes += x.message.body.size() + outbox_overhead;
  open.row.messages.push_back(std::move(x.message));
  ++open.notice.messages;
  ++x.to->unreported;
}

void outbox_buffer::close(const std::string& prefix, open_row& x, std::uint64_t now) {
  if (x.row.messages.empty()) return;
  staged_.rows.push_back(
      {outbox_key(prefix, next_counter(now), x.row.messages.size(), sender_), row_value(x.row)});
  // Small messages whose schemas alternate make many rows, which are mostly key and schema.
  staged_bytes_ += staged_.rows.back().key.size() + x.row.shape.size() + x.row.names.size();
  x.bytes = 0;
}

void outbox_buffer::stage_reminder(const std::string& name, std::optional<new_reminder>&& x,
                                   std::uint64_t now) {
  const std::string& group = own_group_->id;
  if (const auto old = ledger_.reminders.extract(name))
    staged_.rows.push_back(
        {reminder_key(group, old.mapped().due, old.mapped().nonce, sender_), {}});
  if (!x) return;
  x->message.nonce = next_counter(now);
  ledger_.reminders[name] = {x->due, x->message.nonce, reminder_fingerprint(x->message),
                             reminder_hashes(x->message)};
  staged_.rows.push_back(
      {reminder_key(group, x->due, x->message.nonce, sender_),
       row_value(outbox_row{.messages = {{0, row_value(x->message), x->context}}})});
  earliest_due_ = earliest_due_ == 0 ? x->due : std::min(earliest_due_, x->due);
}

outbox_buffer::commit outbox_buffer::take(std::uint64_t now) {
  for (auto& [prefix, open] : open_rows_) {
    close(prefix, open, now);
    staged_.notices.push_back(std::move(open.notice));
  }
  open_rows_.clear();
  if (earliest_due_ != 0)
    staged_.notices.push_back({own_group_, reminder_partition, 0, std::exchange(earliest_due_, 0)});
  staged_bytes_ = 0;
  return std::exchange(staged_, {});
}

}  // namespace coppice::detail
