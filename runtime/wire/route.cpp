// SPDX-License-Identifier: BSD-3-Clause
// What follows an event on the wire: see "Routes" in docs/internals/wire.md.
#include <coppice/runtime/wire/messages_private.hpp>

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/gap_listener.hpp>

#include <algorithm>

namespace coppice::wire {

namespace {

constexpr std::size_t call_fields = 3, partition_fields = 6, attempt_fields = 9;

void write_mark(detail::writer& to, const detail::call_mark& mark) {
  const std::size_t fields = mark.delivery || mark.repeated          ? attempt_fields
                             : mark.lane.empty() && mark.key.empty() ? call_fields
                                                                     : partition_fields;
  to.array(fields);
  to.unsigned_integer(mark.number);
  to.unsigned_integer(mark.oldest);
  to.unsigned_integer(mark.after);
  if (fields == call_fields) return;
  to.text(mark.lane);
  to.unsigned_integer(mark.event);
  to.text(mark.key);
  if (fields == partition_fields) return;
  to.boolean(mark.repeated);
  to.integer(mark.delivery ? mark.delivery->timeout : 0);
  if (mark.delivery) detail::encode(to, mark.delivery->progress);
  else to.array(0);
}

bool read_mark(detail::reader& from, route& into) {
  detail::call_mark& mark = into.mark;
  std::size_t fields = 0;
  if (!from.array(fields)) return false;
  if (fields < call_fields) return from.fail("a call's number has too few fields");
  if (!from.unsigned_integer(mark.number) || !from.unsigned_integer(mark.oldest) ||
      !from.unsigned_integer(mark.after))
    return false;
  if (fields < partition_fields) return skip_rest(from, fields - call_fields);
  if (!from.text(mark.lane) || !from.unsigned_integer(mark.event) || !from.text(mark.key))
    return false;
  if (fields < attempt_fields) return skip_rest(from, fields - partition_fields);
  std::int64_t timeout = 0;
  if (!from.boolean(mark.repeated) || !from.integer(timeout) ||
      !detail::decode(from, into.progress))
    return false;
  into.timeout = std::clamp<std::int64_t>(timeout, 0, detail::longest_wait.count());
  return skip_rest(from, fields - attempt_fields);
}

}  // namespace

void put_route(detail::writer& to, const detail::node& x,
               const std::optional<event_schema>& schema) {
  if (x.type->kind != detail::node_kind::request) {
    const bool sent_on = x.type->sent_on == x.type;
    if (sent_on || schema) to.boolean(sent_on);
    if (!schema && x.type->fingerprint == detail::follows_gap_mark) to.boolean(true);
  } else if (const auto* const mark = static_cast<const detail::request&>(x).mark();
             mark && (mark->is_sent_on() || !mark->lane.empty() || mark->delivery)) {
    write_mark(to, *mark);
  } else if (schema) {
    write_mark(to, {});
  }
  if (!schema) return;
  to.text(schema->shape);
  to.text(schema->names);
}

bool get_route(detail::reader& from, bool of_request, route& into) {
  if (from.at_end()) return true;
  if (!(of_request ? read_mark(from, into) : from.boolean(into.sent_on))) return false;
  into.present = true;
  // Anything else here is from a later release.
  detail::reader rest = from;
  if (event_schema schema; !rest.at_end() && rest.text(schema.shape) && rest.text(schema.names))
    into.schema = schema;
  if (bool mark = false; into.sent_on && !from.at_end() && detail::reader{from}.boolean(mark))
    into.follows_gap = mark;
  return true;
}

void apply_route(route& found, detail::node& x, std::string_view peer) {
  if (!found.present) return;
  found.mark.from = peer;
  if (x.type->kind == detail::node_kind::request)
    detail::put_mark(static_cast<detail::request&>(x), found.mark);
  else if (found.sent_on && x.type->sent_on) x.type = x.type->sent_on;
}

}  // namespace coppice::wire
