// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/stored_turns.hpp>

#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/retry.hpp>
#include <coppice/runtime/durable/calendar_private.hpp>
#include <coppice/runtime/durable/detail/persister.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/early_reminder_private.hpp>
#include <coppice/runtime/durable/missing_zones_private.hpp>
#include <coppice/runtime/durable/outbox_buffer_private.hpp>
#include <coppice/runtime/durable/reminder_verdict_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coppice::detail {

namespace {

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
/// returned error makes the inbox retry it without using an attempt.
error report_missing_zone(cell& here, std::string_view zone) {
  const std::string text = missing_zone_text(zone);
  if (missing_zones::of(here.home()).note(zone, here.now()) && listens(here, log_level::error))
    log(here, log_level::error, text, {});
  return coppice::retry_later("on node " + context_of(here).node + ", " + text);
}

}  // namespace

stored_turns::stored_turns(persister& owner, const outbox_ledger& ledger,
                           consumer_scope scope) noexcept
    : owner_(owner), ledger_(ledger), scope_(scope) {}

bool stored_turns::intercept(stored_request* x) {
  return owner_.intercept(x) || (!x->value.reminder.empty() && intercept_reminder(x));
}

bool stored_turns::intercept_reminder(stored_request* x) {
  using action = reminder_verdict::action;
  cell& here = owner_.here();
  const node_context& context = context_of(here);
  const std::int64_t now = owner_.wall_now();
  const reminder_verdict verdict =
      judge_reminder(x->value, {owner_.key(), ledger_, now}, context.rules);
  switch (verdict.what) {
    case action::fire: return false;
    case action::reject:
      answer(x, error{errc::invalid,
                      "the reminder belongs to the key '" + x->value.to +
                          "', but the group is a singleton in this build; retry it with a "
                          "build that has the keyed group",
                      here.path()});
      break;
    case action::drop: answer(x, done{}); break;
    case action::cancel: cancel(x); break;
    case action::await_zone: answer(x, report_missing_zone(here, verdict.zone)); break;
    case action::postpone: answer(x, early_reminder(verdict.early_by, context.node)); break;
    case action::reschedule: reschedule(x, verdict.early_by, now); break;
  }
  return true;
}

void stored_turns::cancel(stored_request* x) {
  owner_.here().detach_in_hand();
  owner_.begin(false);
  owner_.will_add_rows();
  owner_.outbox().cancel_reminder(x->value.reminder);
  owner_.end(new deferred_reply<stored_message>{x, done{}});
}

void stored_turns::reschedule(stored_request* x, std::int64_t early_by, std::int64_t now) {
  owner_.here().detach_in_hand();
  owner_.begin(false);
  stored_message next = x->value;
  const std::int64_t due = reschedule_reminder(next, early_by, now);
  owner_.will_add_rows();
  owner_.outbox().set_reminder(std::move(next), due);
  owner_.end(new deferred_reply<stored_message>{x, done{}});
}

namespace {

/// No handler has run, and the inbox keeps the message for another build.
error unreadable(const cell& here, std::string why) {
  return error_access::declined(error{
      errc::invalid, cause_of_kind(cause_kind::unreadable_event, std::move(why), here.path())});
}

}  // namespace

running_message stored_turns::unpack(stored_request* x, const event_type& event,
                                     const schema& own) {
  cell& here = owner_.here();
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
      if (own.key_in && scope_ == consumer_scope::one_key && message.reminder.empty() &&
          context_of(here).rules.check_stored_key)
        if (const std::string now = own.key_in(*unpacked_); now != owner_.key()) {
          here.detach_in_hand();
          owner_.begin(false);
          owner_.end(new deferred_reply<stored_message>{x, readdress(owner_, *x, now)});
          return {};
        }
      running_message inner{&event, unpacked_.get()};
      if (here.home().is_screening)
        if (const auto refusal = refusal_on_arrival(here, inner)) {
          refuse_screened(here, here.detach_in_hand(), *refusal);
          return {};
        }
      if (message.period > 0) upgrade_reminder(x->value, event, own);
      current_ = &message;
      return inner;
    }
    why = from.failure() ? from.failure() : "it is damaged";
  }
  answer(x, unreadable(here, "the event '" + message.event + "' cannot be read: " + why));
  return {};
}

/// A periodic reminder is stored again for each period, and would keep its old version for ever.
void stored_turns::upgrade_reminder(stored_message& fired, const event_type& event,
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
  owner_.will_store(owner_.group_id(), {data_role::reminder, &own});
}

void stored_turns::refuse_unknown(stored_request* x) {
  answer(x, unreadable(owner_.here(), "this build of the actor does not accept the event '" +
                                          x->value.event + "'"));
}

void stored_turns::answer(stored_request* x, result<done> outcome) {
  owner_.here().detach_in_hand();
  owner_.begin(false);
  owner_.end(new deferred_reply<stored_message>{x, std::move(outcome)});
}

/// The inbox delays the retry. A restart with backoff would also delay all other senders.
void stored_turns::fail(const event_type& event) {
  cell& here = owner_.here();
  const exit_reason why{exit_reason::kind::crashed,
                        cause_of_thrown(here.path(), here.incarnation())};
  record_crash(here, &event, why, true);
  here.home().failures->count_restart();  // the supervisor sees only `renewed`
  owner_.refuse_turn(error{errc::crashed, why.why()});
}

void stored_turns::end(stored_request* x, result<done> outcome) {
  if (x && outcome && !x->value.reminder.empty()) {
    // The zone may have been removed while the handler ran.
    if (const std::string_view zone = missing_zone_of(x->value); !zone.empty())
      owner_.refuse_turn(report_missing_zone(owner_.here(), zone));
    owner_.will_add_rows();
    owner_.outbox().finish_reminder(x->value, owner_.wall_now());
  }
  owner_.end(x ? new deferred_reply<stored_message>{x, std::move(outcome)} : nullptr);
  current_ = nullptr;
}

}  // namespace coppice::detail
