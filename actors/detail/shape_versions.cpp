// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/shape_versions_private.hpp>

#include <coppice/actors/codec/shape.hpp>

#include <algorithm>
#include <charconv>

namespace coppice::detail {

namespace {

using form_map = std::map<std::uint32_t, schema_node>;

std::string version_list(const form_map& forms) {
  std::string text = forms.size() == 1 ? "version" : "versions";
  for (const auto& form : forms) text += ' ' + std::to_string(form.first) + ',';
  text.pop_back();
  return text;
}

std::string no_common_version(const form_map& known, const form_map& written) {
  return "it is written as " + version_list(written) + ", and the reading build knows only " +
         version_list(known) +
         (written.rbegin()->first > known.rbegin()->first
              ? "; deploy the build that has the newer type, or give that type a `downgrade`"
              : "; keep the older type as a `previous_version`");
}

void choose_forms(schema_node& reading, schema_node& written, shape_match& match) {
  if (reading.text.front() != written.text.front() || !match.missing_version.empty()) return;
  bool is_upgraded = false;
  if (has_marks(reading) || has_marks(written)) {
    form_map known = forms_of(reading), theirs = forms_of(written);
    const auto common = std::find_if(theirs.rbegin(), theirs.rend(),
                                     [&](const auto& form) { return known.contains(form.first); });
    if (common == theirs.rend()) {
      match.missing_version = no_common_version(known, theirs);
      return;
    }
    // The decoder of a type without versions would take the mark for its next field.
    if (!has_marks(reading) && reading.parts.size() > common->second.parts.size()) {
      match.missing_version =
          "it is also written as a newer version, whose `previous_version` has fewer fields than "
          "this type; after a rollback, run `coppice state migrate` before you append a field";
      return;
    }
    is_upgraded = common->first < known.rbegin()->first;
    match.is_upgraded |= is_upgraded;
    match.has_newer_version |= common != theirs.rbegin();
    if (has_marks(reading)) match.chosen.emplace(reading.text, common->first);
    reading = std::move(known[common->first]);
    common->second.first_name = written.first_name;
    written = std::move(common->second);
  }
  for (std::size_t i = 0; i < std::min(reading.parts.size(), written.parts.size()); ++i)
    choose_forms(reading.parts[i], written.parts[i], match);
  match.upgrade_drops_fields |=
      is_upgraded && has_more_fields(shape_text(written), shape_text(reading));
}

}  // namespace

std::uint32_t version_in_mark(const schema_node& field) noexcept {
  std::uint32_t version = 0;
  if (field.text.starts_with("t<v"))
    std::from_chars(field.text.data() + 3, field.text.data() + field.text.size(), version);
  return version;
}

bool has_marks(const schema_node& of) noexcept {
  return of.is_struct() && of.parts.size() >= 2 && of.parts.back().is_struct() &&
         version_in_mark(of.parts[of.parts.size() - 2]) != 0;
}

std::map<std::uint32_t, schema_node> forms_of(const schema_node& of) {
  form_map forms;
  schema_node first = of;
  for (; has_marks(first); first.parts.pop_back()) {
    schema_node form = std::move(first.parts.back());
    form.first_name = of.first_name;
    first.parts.pop_back();
    forms[version_in_mark(first.parts.back())] = std::move(form);
  }
  if (forms.empty() || !first.parts.empty()) forms[1] = std::move(first);
  return forms;
}

schema_node first_version_of(schema_node of) {
  if (has_marks(of)) {
    form_map forms = forms_of(of);
    if (!forms.contains(1)) return of;
    of = std::move(forms[1]);
  }
  for (schema_node& part : of.parts) part = first_version_of(std::move(part));
  return of;
}

shape_match match_versions(std::string_view readable, std::string_view written) {
  if (!is_well_formed(readable) || !is_well_formed(written))
    return {"the shapes cannot be compared: one is not well-formed"};
  shape_match match{{}, parse_shape(readable), parse_shape(written)};
  choose_forms(match.reading, match.written, match);
  return match;
}

std::optional<std::string> cannot_read(std::string_view readable, std::string_view written,
                                       bool is_reader_here) {
  const auto compare = [is_reader_here](std::string_view of_reader, std::string_view of_writer) {
    return is_reader_here ? shapes_differ(of_reader, of_writer)
                          : shapes_differ(of_writer, of_reader);
  };
  if (!has_versions(readable) && !has_versions(written)) return compare(readable, written);
  const shape_match match = match_versions(readable, written);
  if (!match.missing_version.empty()) return match.missing_version;
  return compare(shape_text(match.reading), shape_text(match.written));
}

bool has_unknown_parts(std::string_view readable, std::string_view written) {
  if (!has_versions(readable) && !has_versions(written)) return has_more_fields(written, readable);
  const shape_match match = match_versions(readable, written);
  return match.missing_version.empty() &&
         (match.has_newer_version ||
          has_more_fields(shape_text(match.written), shape_text(match.reading)));
}

}  // namespace coppice::detail
