// SPDX-License-Identifier: BSD-3-Clause
// A durable actor's outbox and inbox: rows for its commits, and the turns of stored messages.
#include <coppice/runtime/durable/detail/persister.hpp>

#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/retry.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/durable/calendar_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/early_reminder_private.hpp>
#include <coppice/runtime/durable/missing_zones_private.hpp>
#include <coppice/runtime/durable/outbox_buffer_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <chrono>
#include <utility>

namespace coppice::detail {

namespace {

/// Notifies the relay when its commit has ended. A commit whose outcome is unknown counts too.
class deferred_notice final : public deferred_output {
 public:
  deferred_notice(const durable_registry& registry, rows_written what) noexcept
      : registry_(registry), what_(std::move(what)) {}
  ~deferred_notice() override { registry_.tell_relay(std::move(what_)); }
  void release() noexcept override {}
  bool outlives() const noexcept override { return false; }

 private:
  const durable_registry& registry_;
  rows_written what_;
};

/// A message was addressed to this actor, but its event has the key `now` in this build. Passes it
/// on through the outbox once an operator has retried it. Doing so unasked would make two builds
/// pass it back and forth.
result<done> readdress(persister& from, const request_node<stored_message>& x,
                       const std::string& now) {
  const attempt* const delivery = attempt_of(x);
  if (!delivery || delivery->progress.origin == 0 || !is_receiver_key(now))
    return error{errc::invalid, "the event '" + x.value.event + "' was stored for the key '" +
                                    x.value.to + "', but its `key` is '" + now +
                                    "' in this build; retry the dead letter to deliver it there"};
  stored_message moved = x.value;
  moved.to = now;
  from.will_add_rows();
  from.outbox().add(message_for_inbox(from.own_group()->backlog, moved, moved.from + '/' + now));
  return done{};
}

/// Without its zone, a calendar reminder's next time cannot be computed. So it stays due, and the
/// inbox retries it without using an attempt.
result<done> check_reminder_zone(cell& here, const stored_message& x) {
  const std::string_view zone = missing_zone_of(x);
  if (zone.empty()) return done{};
  const std::string text = missing_zone_text(zone);
  if (missing_zones::of(here.home()).note(zone, here.now()) && listens(here, log_level::error))
    log(here, log_level::error, text, {});
  return coppice::retry_later("on node " + context_of(here).node + ", " + text);
}

}  // namespace

// ---- sending ------------------------------------------------------------------------------------

receiver_ptr persister::own_group() const {
  return durable_registry::of(here_.home()).receiver_named(std::string{here_.parent()->id()});
}

std::int64_t persister::wall_now() const noexcept {
  return wall_time_of(here_).time_since_epoch() / std::chrono::milliseconds{1};
}

outbox_buffer& persister::outbox() {
  if (!outbox_)
    outbox_ = std::make_unique<outbox_buffer>(own_group()->backlog, record().substr(2),
                                              dedup_.outbox, context_.limits.outbox_row_bytes);
  return *outbox_;
}

/// The lowest number for the next row.
std::uint64_t persister::counter_floor() {
  const auto now = static_cast<std::uint64_t>(wall_time_of(here_).time_since_epoch() /
                                              std::chrono::microseconds{1});
  if (!context_.rules.keep_outbox_counter) dedup_.outbox.counter = 0;
  return now;
}

std::uint64_t persister::unique_number() { return outbox().next_counter(counter_floor()); }

void persister::stage_outbox() {
  if (!outbox_->has_turn_changes()) return;
  outbox_->stage_turn(counter_floor());
  if (outbox_->staged_bytes() > context_.limits.staged_outbox_bytes) commits_.on_commit_full();
}

void persister::add_outbox_to_commit() {
  if (!outbox_->has_staged_rows()) return;
  outbox_buffer::commit next = outbox_->take(counter_floor());
  for (store::piece& row : next.rows) rows_.push_back(std::move(row));
  const durable_registry& registry = durable_registry::of(here_.home());
  for (rows_written& notice : next.notices) {
    if (notice.messages > 0) notice.to->count_sent(notice.messages);
    unsent_.add(new deferred_notice{registry, std::move(notice)});
  }
}

std::vector<const store::piece*> persister::uncommitted_rows(std::string_view from,
                                                             std::string_view to,
                                                             bool with_turn) const {
  std::vector<const store::piece*> found;
  if (!context_.rules.see_uncommitted_keys) return found;
  for (const std::vector<store::piece>* const list : {&turn_rows_, &rows_, &sent_rows_}) {
    if (list == &turn_rows_ && !with_turn) continue;
    for (auto row = list->rbegin(); row != list->rend(); ++row)
      if (row->key >= from && row->key < to) found.push_back(&*row);
  }
  return found;
}

void persister::hint_at_deliver(const cell& to) {
  if (std::exchange(hinted_, true) || !listens(here_, log_level::warning) ||
      !durable_registry::of(here_.home()).is_first_hint(here_.parent()->id()))
    return;
  const std::string path = to.path();
  const log_field fields[] = {{"receiver", path}};
  log(here_, log_level::warning,
      "`send` to a durable receiver is lost if the process dies; use `deliver` from "
      "<coppice/runtime/queue/outbox.hpp> if it must arrive",
      fields);
}

// ---- receiving ----------------------------------------------------------------------------------

bool persister::intercept_stored(request_node<stored_message>* x) {
  if (intercept(x)) return true;
  const stored_message& message = x->value;
  if (message.reminder.empty()) return false;
  // A singleton has replaced a keyed group, and would take the reminder for a cancelled one.
  if (message.to != key()) {
    answer_stored(x, error{errc::invalid,
                           "the reminder belongs to the key '" + message.to +
                               "', but the group is a singleton in this build; retry it with a "
                               "build that has the keyed group",
                           here_.path()});
    return true;
  }
  const auto found = dedup_.outbox.reminders.find(message.reminder);
  if (found == dedup_.outbox.reminders.end() || found->second.nonce != message.nonce) {
    if (!context_.rules.check_reminder_nonce) return false;
    answer_stored(x, done{});
    return true;
  }
  if (result<done> known = check_reminder_zone(here_, message); !known) {
    answer_stored(x, std::move(known));
    return true;
  }
  const std::int64_t now = wall_now(), early_by = found->second.due - now;
  if (early_by <= 0 || !context_.rules.check_reminder_time) return false;
  if (!is_too_far_ahead(message, found->second.due, now)) {
    answer_stored(x, coppice::retry_later(early_reminder_text(early_by, context_.node)));
    return true;
  }
  // A clock that was ahead has scheduled it. One without a calendar keeps its phase, and waits at
  // least one period because it may just have fired.
  here_.detach_in_hand();
  begin(false);
  stored_message next = message;
  const std::int64_t skipped =
      calendar_suffix_in(next).empty() ? (early_by - 1) % next.period + 1 : 0;
  const std::int64_t due = advance_reminder(next, now + skipped, now);
  outbox().set_reminder(std::move(next), due);
  turn_.adds_rows = true;
  end(new deferred_reply<stored_message>{x, done{}});
  return true;
}

running_message persister::unpack(request_node<stored_message>* x, const event_type& event,
                                  const schema& own) {
  const stored_message& message = x->value;
  if (x->trace) x->trace->record.name = message.event;
  std::string why;
  if (message.shape != own.shape || message.names != own.names)
    why = schema_conflict({message.shape, message.names}, own);
  if (why.empty()) {
    reader from = bounded_reader(message.fields);
    const trace_scope never_sent{nullptr};
    unpacked_.reset(event.wire->decode_event(from));
    if (unpacked_) {
      // A reminder belongs to its actor, whatever the key of its event is.
      if (own.key_in && place_->scope == consumer_scope::one_key && message.reminder.empty() &&
          context_.rules.check_stored_key)
        if (const std::string now = own.key_in(*unpacked_); now != key()) {
          here_.detach_in_hand();
          begin(false);
          end(new deferred_reply<stored_message>{x, readdress(*this, *x, now)});
          return {};
        }
      running_message inner{&event, unpacked_.get()};
      if (here_.home().is_screening)
        if (const auto refusal = refusal_on_arrival(here_, inner)) {
          refuse_screened(here_, here_.detach_in_hand(), *refusal);
          return {};
        }
      if (message.period > 0) upgrade_reminder(x->value, event, own);
      stored_ = &message;
      return inner;
    }
    why = from.failure() ? from.failure() : "it is damaged";
  }
  answer_stored(x, error{errc::invalid, "the event '" + message.event + "' cannot be read: " + why,
                         here_.path()});
  return {};
}

/// A periodic reminder is stored again for each period, and would keep its old version for ever.
void persister::upgrade_reminder(stored_message& fired, const event_type& event,
                                 const schema& own) {
  if (!own.with_all_versions || fired.shape == own.shape ||
      has_unknown_parts(own.readable().shape, fired.shape))
    return;
  std::vector<std::byte> fields;
  writer to{fields};
  event.wire->encode(unpacked_.get(), to);
  if (!to.ok()) return;
  fired.shape = own.shape;
  fired.names = own.names;
  fired.fields.assign(reinterpret_cast<const char*>(fields.data()), fields.size());
  will_store(group_id(), {data_role::reminder, &own});
}

void persister::refuse_unknown(request_node<stored_message>* x) {
  answer_stored(x,
                error{errc::invalid,
                      "this build of the actor does not accept the event '" + x->value.event + "'",
                      here_.path()});
}

void persister::answer_stored(request_node<stored_message>* x, result<done> outcome) {
  here_.detach_in_hand();
  begin(false);
  end(new deferred_reply<stored_message>{x, std::move(outcome)});
}

/// The inbox delays the retry. A restart with backoff would also delay all other senders.
void persister::fail_stored(const event_type& event) {
  const exit_reason why{exit_reason::kind::crashed,
                        cause_of_thrown(here_.path(), here_.incarnation())};
  if (observer* const watch = here_.home().watch) watch->on_crash(crash_report{here_, &event, why});
  refuse_turn(error{errc::crashed, why.why()});
}

void persister::end_stored(request_node<stored_message>* x, result<done> outcome) {
  stored_ = nullptr;
  if (x && outcome && !x->value.reminder.empty()) {
    // The zone may have been removed while the handler ran.
    if (const auto known = check_reminder_zone(here_, x->value); !known) refuse_turn(known.error());
    outbox().finish_reminder(x->value, wall_now());
    turn_.adds_rows = true;
  }
  end(x ? new deferred_reply<stored_message>{x, std::move(outcome)} : nullptr);
}

}  // namespace coppice::detail
