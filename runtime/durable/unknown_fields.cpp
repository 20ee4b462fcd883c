// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/unknown_fields_private.hpp>

#include <coppice/actors/detail/shape_versions_private.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// The bytes of the next `count` values.
std::span<const std::byte> take_values(reader& from, std::size_t count) {
  const auto start = from.rest();
  for (; count > 0 && from.ok(); --count) from.skip();
  return start.first(start.size() - from.left());
}

}  // namespace

/// Walks both schemas and the stored bytes together, and builds the merged schema.
class unknown_fields::extractor {
 public:
  extractor(std::span<const std::byte> state, std::string their_names, const schema& own,
            unknown_fields& into)
      : from_(state, 0), their_names_(std::move(their_names)), own_(own), into_(into) {}

  /// Returns why the schemas do not allow it, or empty text.
  std::string run(std::string_view their_shape) {
    const schema_node theirs = parse_shape(their_shape);
    // Without names a removed or inserted field looks like an appended one.
    if (their_names_.size() != theirs.end_name * name_bytes)
      return "it has fields that this build does not know, and was stored without field names; "
             "deploy the build that wrote it";
    if (match_versions(own_.readable().shape, their_shape).upgrade_drops_fields)
      return "it has more fields than `previous_version`, which `upgrade` would lose; append them "
             "to that type";
    if (value(theirs, parse_shape(own_.shape), into_.root_))
      return has_unknown_ref_ ? "a newer build has appended a field with a ref, which this build "
                                "cannot preserve; deploy the newer build again"
                              : "";
    return "a newer build has appended fields inside a container (" + std::string{container_} +
           "), where this build cannot preserve them; deploy the newer build again";
  }
  bool is_damaged() const noexcept { return !from_.ok(); }

 private:
  /// Only the newest version of `mine` counts, because the others are derived from it.
  static bool has_appended_fields(const schema_node& theirs, const schema_node& mine) {
    if (has_marks(theirs) || has_marks(mine)) {
      const auto stored = forms_of(theirs), known = forms_of(mine);
      const auto same = stored.find(known.rbegin()->first);
      return same != stored.end() && has_appended_fields(same->second, known.rbegin()->second);
    }
    if (theirs.is_struct() && theirs.parts.size() > mine.parts.size()) return true;
    for (std::size_t i = 0; i < std::min(theirs.parts.size(), mine.parts.size()); ++i)
      if (has_appended_fields(theirs.parts[i], mine.parts[i])) return true;
    return false;
  }

  /// False: there are unknown fields in `container_`.
  bool value(const schema_node& theirs, const schema_node& mine, part& unknown) {
    if (!has_appended_fields(theirs, mine)) {
      copy(mine, own_.names);
      from_.skip();
      return true;
    }
    if (!mine.is_struct() || mine.recursive) {
      container_ = mine.first_name == 0 ? "the state" : own_.fields[mine.first_name - 1];
      return false;
    }
    if (std::size_t stored = 0; from_.array(stored) && stored != theirs.parts.size())
      from_.fail("it does not match its shape");
    unknown.affected = true;
    unknown.known.resize(mine.parts.size());
    into_.shape_ += '{';
    const bool is_kept =
        has_marks(mine) ? newest_form(theirs, mine, unknown) : fields(theirs, mine, unknown);
    into_.shape_ += '}';
    return is_kept;
  }

  bool fields(const schema_node& theirs, const schema_node& mine, part& unknown) {
    const std::size_t stored = forms_of(theirs)[1].parts.size();
    for (std::size_t i = 0; i < std::max(stored, mine.parts.size()); ++i) {
      const bool known = i < mine.parts.size();
      const schema_node& field = known ? mine.parts[i] : theirs.parts[i];
      const std::string& names = known ? own_.names : their_names_;
      begin_field(i, field, names);
      has_unknown_ref_ = has_unknown_ref_ || (!known && has_refs(field.text));
      if (!known || i >= stored) copy(field, names);
      else if (!value(theirs.parts[i], field, unknown.known[i])) return false;
    }
    unknown.appended = stored - std::min(stored, mine.parts.size());
    const auto bytes = take_values(from_, unknown.appended);
    unknown.bytes.assign(bytes.begin(), bytes.end());
    take_values(from_, theirs.parts.size() - stored);
    return true;
  }

  bool newest_form(const schema_node& theirs, const schema_node& mine, part& unknown) {
    const std::size_t last = mine.parts.size() - 1;
    for (std::size_t i = 0; i <= last; ++i) {
      begin_field(i, mine.parts[i], own_.names);
      if (i < last) copy(mine.parts[i], own_.names);
    }
    std::size_t at = theirs.parts.size() - 1;
    while (version_in_mark(theirs.parts[at - 1]) != version_in_mark(mine.parts[last - 1])) at -= 2;
    take_values(from_, at);
    const bool is_kept = value(theirs.parts[at], mine.parts[last], unknown.known[last]);
    take_values(from_, theirs.parts.size() - at - 1);
    return is_kept;
  }

  void begin_field(std::size_t index, const schema_node& field, const std::string& names) {
    if (index > 0) into_.shape_ += ',';
    into_.names_.append(names, (field.first_name - 1) * name_bytes, name_bytes);
  }
  void copy(const schema_node& node, const std::string& names) {
    into_.shape_ += node.text;
    into_.names_.append(names, node.first_name * name_bytes,
                        (node.end_name - node.first_name) * name_bytes);
  }

  reader from_;
  const std::string their_names_;
  const schema& own_;
  unknown_fields& into_;
  std::string_view container_;
  bool has_unknown_ref_ = false;
};

result<unknown_fields> unknown_fields::extract(stored_schema stored,
                                               std::span<const std::byte> state,
                                               const schema& own) {
  unknown_fields found;
  extractor walk{state, std::string{stored.names}, own, found};
  if (std::string why = walk.run(stored.shape); !why.empty())
    return error{errc::invalid, std::move(why)};
  if (walk.is_damaged()) return error{errc::invalid, "it is damaged"};
  return found;
}

std::string unknown_fields::conflict(stored_schema stored, const schema& own) {
  if (!has_unknown_parts(own.readable().shape, stored.shape)) return {};
  unknown_fields unused;
  return extractor{{}, std::string{stored.names}, own, unused}.run(stored.shape);
}

void unknown_fields::keep_while_unchanged(stored_schema stored, std::span<const std::byte> state,
                                          std::vector<std::byte> known) {
  original_shape_ = stored.shape;
  original_names_ = stored.names;
  original_.assign(state.begin(), state.end());
  known_at_load_ = std::move(known);
}

bool unknown_fields::is_unchanged(std::span<const std::byte> known) const noexcept {
  return !original_.empty() && std::ranges::equal(known, known_at_load_);
}

stored_schema unknown_fields::merged(std::span<const std::byte> known) const noexcept {
  if (is_unchanged(known)) return {original_shape_, original_names_};
  return {shape_, names_};
}

void unknown_fields::merge(std::span<const std::byte> known, writer& to) const {
  if (is_unchanged(known)) return to.raw(original_);
  reader from{known, 0};
  merge(root_, from, to);
}

void unknown_fields::merge(const part& unknown, reader& known, writer& to) {
  if (!unknown.affected) return to.raw(take_values(known, 1));
  std::size_t fields = 0;
  known.array(fields);
  to.array(fields + unknown.appended);
  for (const part& field : unknown.known) merge(field, known, to);
  to.raw(unknown.bytes);
}

}  // namespace coppice::detail
