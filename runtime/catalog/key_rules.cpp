// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/catalog/key_rules_private.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/durable/detail/catalog_entry.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/type_spelling_private.hpp>

#include <algorithm>
#include <cstddef>

namespace coppice::detail {

namespace {

bool has_field(const key_definition& of, const std::string& name) {
  return std::ranges::count(of.all_fields, name) > 0;
}

/// Whether this part of the key is the same field, which may have been moved or renamed.
bool keeps_key_part(const key_definition& before, const key_definition& next, std::size_t part) {
  const std::string &old_name = before.key_fields[part], &new_name = next.key_fields[part];
  if (old_name == new_name) return true;
  if (has_field(next, old_name) || has_field(before, new_name)) return false;
  // If another new name has taken the old field's position, that is the renamed field.
  const auto position = std::ranges::find(before.all_fields, old_name) - before.all_fields.begin();
  if (position >= std::ssize(next.all_fields)) return true;
  const std::string& successor = next.all_fields[position];
  return successor == new_name || has_field(before, successor);
}

bool keeps_key(const key_definition& before, const key_definition& next) {
  if (before.key_fields.size() != next.key_fields.size()) return false;
  for (std::size_t part = 0; part < before.key_fields.size(); ++part)
    if (!keeps_key_part(before, next, part)) return false;
  return true;
}

/// Judges by the number of a key's fields alone, for an event that the catalog does not list.
bool may_reach_records(const stored_keys& stored, const key_definition& next) {
  const auto parts = static_cast<std::uint32_t>(next.key_fields.size());
  if (!stored.recorded.events.empty())
    return std::ranges::any_of(stored.recorded.events, [parts](const key_definition& before) {
      return before.key_fields.size() == parts;
    });
  // A key of one field can contain any number of colons.
  return parts == 1 || stored.part_counts.empty() || stored.part_counts.contains(parts);
}

key_definitions::const_iterator definition_of(std::string_view event, const key_definitions& all) {
  return std::ranges::find_if(
      all, [event](const key_definition& x) { return is_same_event_name(x.event, event); });
}

std::string key_fields_text(const key_definition& of) {
  constexpr std::size_t longest = 200;
  std::string text;
  for (const std::string& field : of.key_fields) text.append(text.empty() ? "" : ", ") += field;
  return '`' + escaped(clipped(text, longest), escape_style::line) + '`';
}

}  // namespace

std::string recorded_keys::row_key(std::string_view group) {
  return catalog_prefix(group) + "keys";
}

store::piece recorded_keys::as_row(std::string_view group) const {
  return {row_key(group), row_value(*this)};
}

void stored_keys::add_record(std::string_view key) {
  part_counts.insert(static_cast<std::uint32_t>(std::ranges::count(key, ':') + 1));
}

std::string key_change(const stored_keys& stored, const key_definitions& next) {
  const key_definitions& recorded = stored.recorded.events;
  for (const key_definition& key : next)
    if (const auto before = definition_of(key.event, recorded);
        before != recorded.end() && !keeps_key(*before, key))
      return "the `key` of the event '" + key.event + "' changes from " + key_fields_text(*before) +
             " to " + key_fields_text(key);
  const auto reaches = [&stored](const key_definition& x) { return may_reach_records(stored, x); };
  const auto astray = std::ranges::find_if_not(next, reaches);
  if (astray == next.end()) return {};
  // An added event may have any key, unless it may be a renamed one.
  const auto is_kept = [&next](const key_definition& before) {
    return definition_of(before.event, next) != next.end();
  };
  if (std::ranges::all_of(recorded, is_kept) && std::ranges::any_of(next, reaches)) return {};
  return "the `key` of the event '" + astray->event + "' is " + key_fields_text(*astray) +
         ", but the stored keys have another number of fields";
}

}  // namespace coppice::detail
