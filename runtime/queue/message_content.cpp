// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/message_content_private.hpp>

#include <coppice/actors/detail/event_codec.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/runtime/durable/value_json_private.hpp>
#include <coppice/runtime/queue/activity/caller_private.hpp>
#include <coppice/runtime/queue/activity/results_private.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>
#include <coppice/supervision/groups/detail/stored_message.hpp>

#include <memory>
#include <utility>

namespace coppice::detail {

namespace {

bool read_inbox_message(queued_type type, std::string_view body, stored_message& into) {
  return is_same_event(type.event, *inbox_message_type().event) && read_value(body, into);
}

std::string inbox_fields_as_json(core& home, const std::string& inbox, const stored_message& x) {
  if (x.event.ends_with(result_name_suffix)) return result_as_json(x.fields);
  for (const auto& [id, types] : durable_registry::of(home).all_types()) {
    if (derived_id(id, ".inbox") != inbox) continue;
    for (const schema_use& use : types.events)
      if (use.of->event == x.event) return as_json(x.fields, {x.shape, x.names}, *use.of);
  }
  return as_json(x.fields);
}

}  // namespace

queued_type inbox_message_type() {
  return {&event_type_of<stored_message>, &schema_of<stored_message>()};
}

std::optional<std::string> event_key_in(queued_type type, std::string_view body) {
  if (!type.fields->key_in) return std::nullopt;
  reader from = bounded_reader(body);
  const trace_scope never_sent{nullptr};
  const std::unique_ptr<node, void (*)(node*) noexcept> event{type.event->wire->decode_event(from),
                                                              &destroy};
  if (!event) return std::nullopt;
  return type.fields->key_in(*event);
}

message_content content_of(queued_type type, std::string_view body) {
  stored_message x;
  if (!read_inbox_message(type, body, x))
    return {event_key_in(type, body).value_or(""), std::string{type.fields->event}};
  if (!x.reminder.empty()) x.from.clear();
  return {std::move(x.to), std::move(x.event), std::move(x.from), std::move(x.reminder), x.nonce};
}

message_content content_of(queued_type type, const event_row& e) {
  const auto caller = activity_caller::in(e.caller);
  if (!caller) return content_of(type, e.body);
  return {from_key_segment(caller->actor), std::string{type.fields->event}, caller->actor};
}

std::string message_as_json(core& home, const std::string& queue, queued_type type,
                            stored_schema stored, std::string_view body) {
  stored_message x;
  if (!read_inbox_message(type, body, x)) return as_json(body, stored, *type.fields);
  const auto quoted = [](const std::string& text) { return as_json(row_value(text)); };
  return "{\"to\":" + quoted(x.to) +
         (x.reminder.empty() ? ",\"from\":" + quoted(x.from)
                             : ",\"reminder\":" + quoted(x.reminder)) +
         ",\"event\":" + quoted(x.event) + ",\"fields\":" + inbox_fields_as_json(home, queue, x) +
         '}';
}

}  // namespace coppice::detail
