// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/catalog/description_private.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/actors/detail/trace_context.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/rows/row_format_private.hpp>
#include <coppice/runtime/durable/type_spelling_private.hpp>
#include <coppice/runtime/durable/unknown_fields_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// The role under which a build declares the entry's type.
data_role declared_role(data_role role) noexcept {
  const bool is_message = role == data_role::reminder || role == data_role::broker_message ||
                          role == data_role::dead_letter;
  return is_message ? data_role::message : role;
}

declared_type declare(const std::string& id, const schema_use& use, bool is_served) {
  const schema& readable = use.of->readable();
  return {use.entry_for(id),       std::string{use.request.empty() ? use.of->event : use.request},
          readable.shape,          {readable.fields.begin(), readable.fields.end()},
          use.of->ignored_version, is_served};
}

/// Refers to `type`. Its written shape is the readable one, which suffices for comparisons.
schema schema_in(const declared_type& type) {
  std::vector<std::string_view> fields{type.readable_fields.begin(), type.readable_fields.end()};
  fields.resize(parse_shape(type.readable_shape).end_name);
  schema own{type.readable_shape, std::move(fields)};
  if (type.readable_fields.empty() && type.written.names.size() == own.names.size())
    own.names = type.written.names;
  own.ignored_version = type.ignored_version;
  return own;
}

/// Names the innermost field whose type differs; empty if none does.
std::string changed_field(const schema_node& reading, const schema_node& written, const schema& own,
                          const std::string& path) {
  const auto how = shapes_differ(shape_text(reading), shape_text(written));
  if (!how) return {};
  const bool is_same_kind = reading.text.front() == written.text.front();
  for (std::size_t i = 0; is_same_kind && i < std::min(reading.parts.size(), written.parts.size());
       ++i) {
    std::string inner = path;
    if (reading.is_struct()) {
      const std::string name{own.fields[reading.parts[i].first_name - 1]};
      inner += (path.empty() ? "" : ".") + (name.empty() ? '#' + std::to_string(i + 1) : name);
    }
    if (std::string why = changed_field(reading.parts[i], written.parts[i], own, inner);
        !why.empty())
      return why;
  }
  constexpr std::string_view here = " here, ", there = " there";
  const std::size_t from = how->find(": ") + 2, middle = how->find(here);
  if (middle == std::string::npos) return *how;
  const std::string other = how->substr(middle + here.size());
  return "the field `" + path + "` is written as " + other.substr(0, other.size() - there.size()) +
         ", and would be read as " + how->substr(from, middle - from) +
         "; keep the old struct as the `previous_version` of the new one "
         "(docs/concepts/migrations.md)";
}

std::string changed_key(const catalog_entry& stored, const catalog_entry& own) {
  const bool is_queued =
      stored.role == data_role::message || stored.role == data_role::broker_message;
  if (!is_queued || stored.key_position < 0 || own.key_position <= 0 ||
      stored.key_position == own.key_position || stored.key_field == own.key_field)
    return {};
  return "its `key` changes from " +
         (stored.key_position == 0 ? "none" : '`' + stored.key_field + '`') + " to `" +
         own.key_field + "`; let the queue or inbox run empty first";
}

std::string why_unreachable(const std::string& group, const build_description& build,
                            const stored_schemas& stored) {
  if (!build.keys.contains(group) || !stored.keys.contains(group)) return {};
  const std::string change = key_change(stored.keys.at(group), build.keys.at(group));
  if (change.empty()) return {};
  return change +
         ", so the event would not find the stored records; restore the key, or see \"Changing a "
         "key\" in docs/concepts/migrations.md";
}

std::string conflict_of(const catalog_entry& entry, const declared_type& type,
                        const stored_schemas& all) {
  const shape_match match = match_versions(type.readable_shape, entry.shape);
  if (!is_well_formed(type.readable_shape)) return match.missing_version;
  const schema own = schema_in(type);
  const stored_schema stored{entry.shape, entry.names};
  if (std::string why = schema_conflict(stored, own); !why.empty()) {
    const bool has_version = is_well_formed(entry.shape) && match.missing_version.empty() &&
                             (own.ignored_version <= 1 ||
                              !forms_of(parse_shape(entry.shape)).contains(own.ignored_version));
    const std::string field =
        has_version ? changed_field(match.reading, match.written, own, {}) : std::string{};
    return field.empty() ? why : field;
  }
  if (entry.role != data_role::state) return changed_key(entry, type.written);
  if (const std::int32_t was = entry.key_position, is = type.written.key_position;
      was > 0 && is > 0 && was != is)
    return kind_conflict(static_cast<collection_kind>(was), static_cast<collection_kind>(is));
  if (std::string why = unknown_fields::conflict(stored, own); !why.empty()) return why;
  return all.removed.contains(entry.id) ? all.removed.at(entry.id).reuse(stored, own)
                                        : std::string{};
}

bool is_of_request(const catalog_entry& entry, std::string_view name) {
  return (entry.role == data_role::request || entry.role == data_role::reply) &&
         is_hash_of_event_name(hex_in<std::uint64_t>(entry.event), name);
}

}  // namespace

std::string encode_report(const catalog_report& report) { return row_value(report); }

std::optional<catalog_report> decode_report(std::string_view bytes) {
  catalog_report report;
  return read_value(bytes, report) ? std::optional{std::move(report)} : std::nullopt;
}

build_description describe_build(core& home) {
  build_description build;
  for (const auto& [id, of] : durable_registry::of(home).all_types()) {
    if (of.state.own)
      build.types.push_back(
          declare(id, {data_role::state, of.state.own, {}, of.rows_of}, of.is_served));
    if (const auto rows = durable_registry::of(home).rows_of(id))
      for (const declared_index& x : rows->indexes) build.indexes[x.id] = x.identity;
    if (!of.keys.empty()) build.keys[id] = of.keys;
    for (const schema_use& use : of.events)
      if (!use.of->event.starts_with("coppice."))
        build.types.push_back(declare(id, use, of.is_served));
  }
  for (const auto& [path, group] : durable_registry::of(home).in_memory_groups())
    build.in_memory[path] = declare({}, {data_role::state, group.state}, true);
  for (const event_type* const event : context_of(home).named_events()) {
    const std::string name{event->wire_name};
    if (name.starts_with("coppice.")) continue;
    const wire_type& codec = *event->wire;
    build.types.push_back({{{}, data_role::remote_event, name, codec.shape()},
                           name,
                           readable_shape(codec.write_shape)});
    if (codec.reply_shape)
      build.types.push_back({{{}, data_role::remote_reply, name, codec.reply_shape()},
                             name,
                             readable_shape(codec.write_reply_shape)});
  }
  return build;
}

std::uint64_t fingerprint_of(const build_description& build, std::string_view id) {
  std::uint64_t sum = 0;
  for (const declared_type& type : build.types)
    if (id.empty() ? !type.written.id.empty()
                   : type.written.id == id || group_in_id(type.written.id) == id)
      sum += route_hash(hex_of(type.written.identity()) + type.readable_shape +
                        type.written.key_field);
  if (!id.empty()) return sum;
  for (const auto& [group, keys] : build.keys)
    for (const key_definition& key : keys)
      sum += route_hash(group + '/' + key.event + row_value(key.key_fields));
  return sum;
}

const declared_type* reader_of(const catalog_entry& entry, const build_description& build) {
  for (const declared_type& type : build.types) {
    const catalog_entry& own = type.written;
    // Earlier releases did not record the name of a queue's event.
    const bool is_event = own.event == entry.event || own.event.empty() || entry.event.empty();
    if (own.role == declared_role(entry.role) &&
        (entry.role == data_role::state ? entry.id == own.id : belongs_to(entry.id, own.id)) &&
        (is_event || is_of_request(entry, type.name)))
      return &type;
  }
  return nullptr;
}

std::string subject_of(const catalog_entry& entry, const std::string& event) {
  const auto quoted = [](const std::string& text) {
    constexpr std::size_t longest = 200;
    return '\'' + escaped(clipped(text, longest), escape_style::line) + '\'';
  };
  const std::string name = event.empty() ? "" : ' ' + quoted(event), id = quoted(entry.id);
  switch (entry.role) {
    case data_role::state:
      return (is_collection_id(entry.id) ? "the rows of " : "the state of ") + id;
    case data_role::message: return "the messages" + name + " for " + id;
    case data_role::reminder: return "the reminders" + name + " of " + id;
    case data_role::request: return "the requests" + name + " under the idempotency keys of " + id;
    case data_role::reply: return "the replies to" + name + " under the idempotency keys of " + id;
    case data_role::broker_message: return "the messages" + name + " on the broker of " + id;
    case data_role::dead_letter: return "the dead letters" + name + " of " + id;
    case data_role::subscription: return "the subscription " + id + " of the topic" + name;
    case data_role::remote_event: return "the event" + name;
    case data_role::remote_reply: return "the reply to" + name;
  }
  return "data of " + id;
}

std::string why_unreadable(const catalog_entry& entry, const build_description& build,
                           const stored_schemas& stored) {
  if (const declared_type* const type = reader_of(entry, build)) {
    std::string why = conflict_of(entry, *type, stored);
    if (why.empty() && entry.role == data_role::state)
      why = why_unreachable(entry.id, build, stored);
    if (why.empty()) return {};
    return subject_of(entry, type->name) + ": " + why +
           (entry.role == data_role::broker_message
                ? ". If the broker has none left, run `coppice state migrate --drained` or, while "
                  "nodes still write them, use --accept-unreadable"
                : "");
  }
  const auto has_id = [&entry](const declared_type& x) {
    return belongs_to(entry.id, x.written.id);
  };
  if (declared_role(entry.role) != data_role::message || std::ranges::none_of(build.types, has_id))
    return {};
  return subject_of(entry, entry.event) +
         ": the build does not accept that event; keep it until none is left";
}

std::string why_immovable(const std::string& path, const build_description& from,
                          const build_description& to) {
  const std::string why = conflict_of(from.in_memory.at(path).written, to.in_memory.at(path), {});
  if (why.empty()) return {};
  return "the in-memory state of " + escaped(path, escape_style::line) +
         ", which would be lost: " + why;
}

bool is_dropped_event(const catalog_entry& entry, const build_description& build) {
  return (entry.role == data_role::message || entry.role == data_role::reminder) &&
         !reader_of(entry, build) && !why_unreadable(entry, build, {}).empty();
}

}  // namespace coppice::detail
