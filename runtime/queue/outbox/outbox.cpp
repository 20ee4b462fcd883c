// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/outbox/outgoing_private.hpp>

#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/actors/detail/lasting_limit_private.hpp>
#include <coppice/actors/testing/probe.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/queue/admission_private.hpp>
#include <coppice/runtime/queue/detail/activity_calls.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>

#include <utility>

namespace coppice::detail {

namespace {

constexpr std::size_t max_turn_outbox_bytes = std::size_t{8} << 20;

/// The turn of a stored message may add one to the backlog from which that came. The turn of an
/// activity's result may add more, because results alone can take an inbox beyond every limit.
bool replaces_own_message(persister& from, const receiver& to) {
  if (!is_draining(from, to)) return false;
  const stored_message* const stored = from.stored_in_turn();
  return (stored && stored->event.ends_with(result_name_suffix)) ||
         !from.outbox().has_turn_messages_for(*to.backlog);
}

outgoing_message wrap_for_inbox(const receiver& to, const std::string& sender,
                                const encoded_event& event) {
  stored_message wrapped{"0",
                         sender,
                         std::string{event.type.wire_name},
                         event.own.shape,
                         event.own.names,
                         std::string{event.text()}};
  std::string order = sender;
  if (to.what != receiver::kind::singleton && event.key) (order += '/') += *event.key;
  if (to.what == receiver::kind::keyed) wrapped.to = *event.key;
  if (to.what == receiver::kind::topic)
    wrapped.to = std::to_string(partition_for(event.key.value_or(sender)));
  return message_for_inbox(to.backlog, wrapped, order);
}

result<void> check_event(const receiver& to, const encoded_event& event) {
  if (auto fits = check_storable(event.type, event.own, event.text(), event.failure); !fits)
    return fits;
  const std::size_t size = event.key ? event.key->size() : 0;
  if (to.what != receiver::kind::keyed || (event.key && is_receiver_key(*event.key))) return {};
  return error_access::declined(
      error{errc::invalid, "the key of the delivered event '" + std::string{event.type.wire_name} +
                               "' must have 1 to 256 bytes; it has " + std::to_string(size)});
}

void send_to_probe(persister& from, cell& probe, const encoded_event& event) {
  reader fields = bounded_reader(event.fields);
  node* const copy = event.failure ? nullptr : event.type.wire->decode_event(fields);
  if (copy) from.defer(new deferred_send{cell_ptr{&probe}, copy});
  else from.refuse_turn(error{errc::invalid, "the event cannot be encoded"});
}

}  // namespace

result<void> check_turn_size(const outbox_buffer& outbox, std::size_t bytes) {
  if (outbox.turn_bytes() + bytes <= max_turn_outbox_bytes) return {};
  return exceeded(lasting_limit::request,
                  "one turn can store at most 8 MiB of messages and reminders: "
                  "call `commit` in between, or send references to large data");
}

bool is_draining(const persister& actor, const receiver& backlog) {
  const call_mark* const mark = actor.mark();
  const stored_message* const stored = actor.stored_in_turn();
  return mark && mark->lane.starts_with(backlog.queue.id + '/') &&
         (!stored || stored->reminder.empty());
}

/// A turn that works off a backlog may exceed the limit. Otherwise groups that deliver to each
/// other would stop for good once they are full.
result<void> check_backlog(persister& from, const receiver& to) {
  const std::uint64_t size = to.backlog->size(), most = to.queue.capacity;
  if (size < most || replaces_own_message(from, to)) return {};
  const bool has_caller = from.turn_trigger() == persister::trigger::event;
  const bool is_delivery = from.mark() && from.mark()->delivery;
  if ((is_delivery || !has_caller) && size < 2 * most) return {};
  return backlog_is_full(*to.backlog, most);
}

error backlog_is_full(receiver_backlog& of, std::uint64_t most) {
  of.count_refused();
  return error_access::refusal(
      error{errc::limit, "the backlog of '" + of.id + "' has reached its `capacity` of " +
                             std::to_string(most) +
                             " messages: see `coppice queue` and `coppice topic`"});
}

outgoing_message message_for_queue(std::shared_ptr<receiver_backlog> to, const std::string& sender,
                                   const std::optional<std::string>& key, stored_schema of,
                                   std::string_view fields) {
  return {std::move(to),
          partition_for(key.value_or(sender)),
          std::string{of.shape},
          std::string{of.names},
          {key ? order_hash(*key) : 0, std::string{fields}, current_packed_context()},
          std::string{of.event}};
}

void deliver_encoded(persister& from, cell* to, const encoded_event& event) {
  from.will_add_rows();
  const receiver_ptr known = to ? durable_registry::of(to->home()).receiver_at(*to) : nullptr;
  if (!known && to && to->accepts(event_type_of<testing::detail_probe::do_watch>))
    return send_to_probe(from, *to, event);
  if (!known)
    throw bad_result{error{
        errc::invalid, "`deliver` needs a durable actor, a queue or a topic as its receiver, and " +
                           (to ? to->path() + " is none of these" : "the ref is empty") +
                           ": put a queue in front of the receiver with `children::queue`"}};
  outbox_buffer& outbox = from.outbox();
  result<void> accepted = check_event(*known, event);
  if (accepted) accepted = check_turn_size(outbox, event.fields.size());
  if (accepted && !from.is_turn_refused()) accepted = check_backlog(from, *known);
  if (!accepted) return from.refuse_turn(accepted.error());
  from.will_store(known->backlog->id, {data_role::message, &event.own});
  if (known->what != receiver::kind::queue)
    return outbox.add(wrap_for_inbox(*known, outbox.sender(), event));
  outbox.add(message_for_queue(known->backlog, outbox.sender(), event.key, event.own.as_stored(),
                               event.text()));
}

cell_ptr find_receiver(const actor_base& here, std::string_view id,
                       std::initializer_list<const event_type*> events) {
  const std::string name{id};
  const receiver_ptr found = durable_registry::of(cell_of::get(here).home()).receiver_named(name);
  if (!found)
    throw bad_result{error{errc::not_found,
                           "no builder has added a durable group, queue or topic with the id '" +
                               name + "' on this node yet",
                           here.path()}};
  for (const event_type* const event : events)
    if (!found->address->accepts(*event))
      throw bad_result{error{errc::invalid,
                             "'" + name + "' does not accept the event " +
                                 std::string{event->type_name} +
                                 "; a keyed group accepts only events with a `key`",
                             here.path()}};
  return found->address;
}

}  // namespace coppice::detail
