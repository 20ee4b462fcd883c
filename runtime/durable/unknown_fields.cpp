// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/unknown_fields_private.hpp>

#include <coppice/runtime/durable/schema_tree_private.hpp>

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

  /// False: `failure` says why.
  bool value(const schema_node& theirs, const schema_node& mine, part& unknown) {
    if (!has_more_fields(theirs.text, mine.text)) {
      copy(mine, own_.names);
      return from_.skip();
    }
    if (!mine.is_struct() || mine.recursive) {
      container_ = mine.first_name == 0 ? "the state" : own_.fields[mine.first_name - 1];
      in_container_ = true;
      return false;
    }
    std::size_t stored = 0;
    if (!from_.array(stored) || stored != theirs.parts.size()) return false;
    unknown.affected = true;
    unknown.known.resize(mine.parts.size());
    into_.shape_ += '{';
    for (std::size_t i = 0; i < std::max(stored, mine.parts.size()); ++i) {
      if (i > 0) into_.shape_ += ',';
      const bool known = i < mine.parts.size();
      const schema_node& field = known ? mine.parts[i] : theirs.parts[i];
      const std::string& names = known ? own_.names : their_names_;
      into_.names_.append(names, (field.first_name - 1) * name_bytes, name_bytes);
      if (!known || i >= stored) copy(field, names);
      else if (!value(theirs.parts[i], field, unknown.known[i])) return false;
    }
    into_.shape_ += '}';
    unknown.appended = stored - std::min(stored, mine.parts.size());
    const auto bytes = take_values(from_, unknown.appended);
    unknown.bytes.assign(bytes.begin(), bytes.end());
    return from_.ok();
  }

  std::string failure() const {
    if (!in_container_) return "it is damaged";
    return "a newer build has appended fields inside a container (" + std::string{container_} +
           "), where this build cannot preserve them; deploy the newer build again";
  }

 private:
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
  bool in_container_ = false;
};

result<unknown_fields> unknown_fields::extract(stored_schema stored,
                                               std::span<const std::byte> state,
                                               const schema& own) {
  const schema_node theirs = parse_shape(stored.shape);
  // Without names a removed or inserted field looks like an appended one.
  if (stored.names.size() != theirs.end_name * name_bytes)
    return error{errc::invalid,
                 "it has fields that this build does not know, and was stored without field names; "
                 "deploy the build that wrote it"};
  unknown_fields found;
  extractor walk{state, std::string{stored.names}, own, found};
  if (!walk.value(theirs, parse_shape(own.shape), found.root_))
    return error{errc::invalid, walk.failure()};
  return found;
}

void unknown_fields::merge(std::span<const std::byte> known, writer& to) const {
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
