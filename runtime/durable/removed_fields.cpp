// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/removed_fields_private.hpp>

#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/runtime/durable/detail/catalog_entry.hpp>
#include <coppice/runtime/durable/detail/record_format.hpp>

#include <algorithm>
#include <optional>
#include <vector>

namespace coppice::detail {

namespace {

struct stored_field {
  std::pair<std::string, std::string> id;  ///< as in `removed_fields::all`
  std::optional<std::string_view> own_name{};  ///< none: this build has no field there
  bool is_renamed = false;
};

class field_pairing {
 public:
  /// Finds nothing if this build cannot read the schema anyway.
  field_pairing(stored_schema stored, const schema& own)
      : names_(stored.names), own_(own.readable()) {
    if (!schema_conflict({stored.shape, stored.names}, own).empty()) return;
    const schema_node theirs = parse_shape(stored.shape);
    if (names_.size() == theirs.end_name * name_bytes) walk(theirs, parse_shape(own_.shape), {});
  }

  std::vector<stored_field> found;

 private:
  void walk(const schema_node& theirs, const schema_node& mine, const std::string& place) {
    if (has_marks(theirs) || has_marks(mine)) {
      const auto stored = forms_of(theirs), known = forms_of(mine);
      for (auto form = stored.rbegin(); form != stored.rend(); ++form)
        if (known.contains(form->first))
          return walk(form->second, known.at(form->first),
                      form->first == 1 ? place : place + 'v' + std::to_string(form->first));
      return;
    }
    for (std::size_t i = 0; i < theirs.parts.size(); ++i) {
      const std::string inner = place + '.' + std::to_string(i + 1);
      const schema_node* const own = i < mine.parts.size() ? &mine.parts[i] : nullptr;
      if (theirs.is_struct()) add(theirs.parts[i], own, inner);
      if (own) walk(theirs.parts[i], *own, inner);
    }
  }

  void add(const schema_node& theirs, const schema_node* mine, const std::string& place) {
    const std::string hash{names_.substr((theirs.first_name - 1) * name_bytes, name_bytes)};
    if (hash == std::string(name_bytes, '\0')) return;
    stored_field field{{place, hash}};
    if (mine) {
      field.own_name = own_.fields[mine->first_name - 1];
      field.is_renamed = !field.own_name->empty() &&
                         own_.names.substr((mine->first_name - 1) * name_bytes, name_bytes) != hash;
    }
    found.push_back(std::move(field));
  }

  const std::string_view names_;
  const schema& own_;
};

}  // namespace

void removed_fields::note_build(stored_schema stored, const schema& own) {
  const field_pairing fields{stored, own};
  for (const stored_field& field : fields.found) {
    if (!field.own_name) all.insert(field.id);
    else if (!field.is_renamed) all.erase(field.id);
  }
}

std::string removed_fields::reuse(stored_schema stored, const schema& own) const {
  if (all.empty()) return {};
  const field_pairing fields{stored, own};
  for (const stored_field& field : fields.found)
    if (field.is_renamed && all.contains(field.id))
      return "the field `" + std::string{field.own_name.value_or("")} +
             "` would get the value of a field that an earlier build has removed; put that field "
             "back under its old name, before the new one or in a `previous_version`";
  return {};
}

std::string removed_fields::reuse_in(std::string_view record, const schema& own) const {
  dedup_table unused;
  const auto parsed = parse_record(all.empty() ? "" : record, unused);
  return parsed && !parsed->erased ? reuse({parsed->shape, parsed->names}, own) : std::string{};
}

bool has_renamed_fields(stored_schema stored, const schema& own) {
  return stored.names != own.names &&
         std::ranges::any_of(field_pairing{stored, own}.found, &stored_field::is_renamed);
}

std::string removed_fields_key(std::string_view group) { return catalog_prefix(group) + "removed"; }

}  // namespace coppice::detail
