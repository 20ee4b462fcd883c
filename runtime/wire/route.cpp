// SPDX-License-Identifier: BSD-3-Clause
// What follows an event on the wire: see "Routes" in docs/internals/wire.md.
#include <coppice/runtime/wire/messages_private.hpp>

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/gap_listener.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::wire {

namespace {

using detail::forwarding;

constexpr std::size_t call_fields = 4, partition_fields = 7, attempt_fields = 11, key_fields = 14;
/// The route of a one-way event is its `forwarding`, or this number.
constexpr std::uint8_t after_gap = 3;

void write_mark(detail::writer& to, const detail::call_mark& mark, const detail::request_key* key) {
  const std::size_t fields = key                                               ? key_fields
                             : mark.delivery || mark.repeated || mark.was_held ? attempt_fields
                             : mark.lane.empty() && mark.key.empty()           ? call_fields
                                                                               : partition_fields;
  to.array(fields);
  to.unsigned_integer(mark.number);
  to.unsigned_integer(mark.oldest);
  to.unsigned_integer(mark.after);
  to.boolean(mark.follows_one_way);
  if (fields == call_fields) return;
  to.text(mark.lane);
  to.unsigned_integer(mark.event);
  to.text(mark.key);
  if (fields == partition_fields) return;
  to.boolean(mark.repeated);
  to.boolean(mark.was_held);
  to.integer(mark.delivery ? mark.delivery->timeout : 0);
  if (mark.delivery) detail::encode(to, mark.delivery->progress);
  else to.array(0);
  if (!key) return;
  to.text(key->text);
  to.boolean(key->is_derived);
  to.integer(key->ttl);
}

bool read_key(detail::reader& from, detail::request_key& into) {
  std::string_view text;
  if (!from.text(text) || !from.boolean(into.is_derived) || !from.integer(into.ttl)) return false;
  into.text = text;
  into.ttl = std::max<std::int64_t>(into.ttl, 0);
  return true;
}

bool read_mark(detail::reader& from, route& into) {
  detail::call_mark& mark = into.mark;
  std::size_t fields = 0;
  if (!from.array(fields)) return false;
  if (fields < call_fields) return from.fail("a call's number has too few fields");
  if (!from.unsigned_integer(mark.number) || !from.unsigned_integer(mark.oldest) ||
      !from.unsigned_integer(mark.after) || !from.boolean(mark.follows_one_way))
    return false;
  if (fields < partition_fields) return skip_rest(from, fields - call_fields);
  if (!from.text(mark.lane) || !from.unsigned_integer(mark.event) || !from.text(mark.key))
    return false;
  if (fields < attempt_fields) return skip_rest(from, fields - partition_fields);
  std::int64_t timeout = 0;
  if (!from.boolean(mark.repeated) || !from.boolean(mark.was_held) || !from.integer(timeout) ||
      !detail::decode(from, into.progress))
    return false;
  into.timeout = std::clamp<std::int64_t>(timeout, 0, detail::longest_wait.count());
  if (fields < key_fields) return skip_rest(from, fields - attempt_fields);
  return read_key(from, into.key.emplace()) && skip_rest(from, fields - key_fields);
}

bool read_forwarding(detail::reader& from, route& into) {
  std::uint8_t number = 0;
  if (!get_number(from, number)) return false;
  if (number > after_gap) return from.fail("a route is unknown");
  into.follows_gap = number == after_gap;
  into.forwarded = into.follows_gap ? forwarding::direct : forwarding{number};
  return true;
}

}  // namespace

void put_route(detail::writer& to, const detail::node& x,
               const std::optional<event_schema>& schema) {
  if (x.type->kind != detail::node_kind::request) {
    const forwarding how = forwarding_of(x);
    if (x.type->fingerprint == detail::follows_gap_mark) to.unsigned_integer(after_gap);
    else if (how != forwarding::none || schema) to.unsigned_integer(std::to_underlying(how));
  } else {
    const auto& asked = static_cast<const detail::request&>(x);
    const detail::call_mark* const mark = asked.mark();
    if (mark && (mark->is_sent_on() || !mark->lane.empty() || mark->delivery))
      write_mark(to, *mark, asked.key.get());
    else if (schema || asked.key) write_mark(to, {}, asked.key.get());
  }
  if (!schema) return;
  to.text(schema->shape);
  to.text(schema->names);
}

bool get_route(detail::reader& from, bool of_request, route& into) {
  if (from.at_end()) return true;
  if (!(of_request ? read_mark(from, into) : read_forwarding(from, into))) return false;
  into.present = true;
  // Anything else here is from a later release.
  detail::reader rest = from;
  if (event_schema schema; !rest.at_end() && rest.text(schema.shape) && rest.text(schema.names))
    into.schema = schema;
  return true;
}

void apply_route(route& found, detail::node& x, std::string_view peer) {
  if (!found.present) return;
  found.mark.from = peer;
  if (x.type->kind == detail::node_kind::request) {
    auto& asked = static_cast<detail::request&>(x);
    detail::put_mark(asked, found.mark);
    if (found.key) asked.key = std::make_unique<const detail::request_key>(std::move(*found.key));
  } else if (found.forwarded != forwarding::none && x.type->sent_on) {
    mark_forwarded(x, found.forwarded == forwarding::held);
  }
}

}  // namespace coppice::wire
