// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/codec/schema.hpp>

#include <coppice/actors/detail/route_hash.hpp>
#include <coppice/actors/detail/shape_versions_private.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// The hash of the name of field `i`. Empty if there is no such field, or it has no name.
std::string_view name_hash(std::string_view names, const schema_node& of, std::size_t i) {
  if (i >= of.parts.size()) return {};
  const std::string_view hash = names.substr((of.parts[i].first_name - 1) * name_bytes, name_bytes);
  return hash == std::string_view{"\0\0", name_bytes} ? std::string_view{} : hash;
}

std::string field_move_conflict(const schema_node& theirs, std::string_view their_names,
                                const schema_node& mine, const schema& own) {
  // Fields that agree are skipped, so equal hashes of two names in one struct do no harm.
  const auto agrees = [&](std::size_t i) {
    return name_hash(their_names, theirs, i) == name_hash(own.names, mine, i);
  };
  for (std::size_t now = 0; mine.is_struct() && now < mine.parts.size(); ++now) {
    const std::string_view hash = name_hash(own.names, mine, now);
    if (hash.empty() || agrees(now)) continue;
    for (std::size_t before = 0; before < theirs.parts.size(); ++before)
      if (name_hash(their_names, theirs, before) == hash && !agrees(before))
        return "the field `" + std::string{own.fields[mine.parts[now].first_name - 1]} +
               "` has moved from position " + std::to_string(before + 1) + " to position " +
               std::to_string(now + 1) + "; restore the order, and add new fields at the end";
  }
  for (std::size_t i = 0; i < std::min(mine.parts.size(), theirs.parts.size()); ++i)
    if (auto why = field_move_conflict(theirs.parts[i], their_names, mine.parts[i], own);
        !why.empty())
      return why;
  return {};
}

}  // namespace

std::uint64_t stored_schema::hash() const { return route_hash(std::string{shape}.append(names)); }

schema::schema(std::string of_shape, std::vector<std::string_view> of_fields,
               std::string_view of_event, key_reader of_key)
    : shape(std::move(of_shape)), fields(std::move(of_fields)), event(of_event), key_in(of_key) {
  for (const std::string_view field : fields) {
    const std::uint64_t name = field.empty() ? 0 : route_hash(field) % 0xffff + 1;
    names += static_cast<char>(name >> 8);
    names += static_cast<char>(name & 0xff);
  }
  hash = as_stored().hash();
}

std::string_view member_in_signature(std::string_view signature) {
  signature = signature.substr(0, signature.find_last_not_of(")]") + 1);
  return signature.substr(signature.rfind(':') + 1);
}

void collected_names::add_field(std::string_view name) { fields.push_back(name); }

void collected_names::add_integer(const enum_table* names) { enums.push_back(names); }

const schema* new_schema(const schema_source& from) {
  const auto make = [&from](const enclosing* around) {
    std::string shape;
    collected_names found;
    from.shape(shape, around);
    from.names(found, around);
    auto one = std::make_unique<schema>(std::move(shape), std::move(found.fields), from.event,
                                        from.key_in);
    one->enums = std::move(found.enums);
    return one;
  };
  std::unique_ptr<schema> made = make(nullptr);
  if (has_versions(made->shape)) made->with_all_versions = make(&all_versions);
  for (const char* const signature : from.key_signatures)
    made->key_fields.push_back(member_in_signature(signature));
  made->ignored_version = from.ignored_version;
  made->type_name = from.type_name;
  return made.release();
}

std::string explain_moved_field(stored_schema theirs, const schema& own) {
  if (theirs.names == own.names || !is_well_formed(theirs.shape) ||
      theirs.names.size() != parse_shape(theirs.shape).end_name * name_bytes)
    return {};
  const shape_match match = match_versions(own.readable().shape, theirs.shape);
  if (!match.missing_version.empty()) return {};
  return field_move_conflict(match.written, theirs.names, match.reading, own.readable());
}

std::string schema_conflict(stored_schema stored, const schema& own) {
  if (!stored.event.empty() && stored.event != own.event)
    return "it was stored as the event '" + std::string{stored.event} + "', not '" +
           std::string{own.event} + "'; deploy a build that expects that name";
  if (stored.shape == own.shape && stored.names == own.names) return {};
  const shape_match match = match_versions(own.readable().shape, stored.shape);
  if (!is_well_formed(stored.shape)) return "a type has changed: " + match.missing_version;
  const schema_node theirs = parse_shape(stored.shape);
  if (own.ignored_version > 1 && forms_of(theirs).contains(own.ignored_version))
    return "it has version " + std::to_string(own.ignored_version) +
           ", but a type without `previous_version` has version 1; after deleting the old type, "
           "write `using previous_version = void;`";
  if (!match.missing_version.empty()) return match.missing_version;
  if (auto why = shapes_differ(shape_text(match.reading), shape_text(match.written)))
    return "a type has changed: " + *why;
  return explain_moved_field(stored, own);
}

}  // namespace coppice::detail
