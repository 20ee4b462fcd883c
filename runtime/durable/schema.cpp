// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/schema_tree_private.hpp>

#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <charconv>

namespace coppice::detail {

namespace {

class shape_parser {
 public:
  explicit shape_parser(std::string_view shape) : rest_(shape) {}

  schema_node value() {
    schema_node node{.text = rest_, .first_name = names_};
    switch (next()) {
      case '{': fields(node); break;
      case '|':
      case '<':
      case '(':
      case '[': elements(node); break;
      case '?': node.parts.push_back(value()); break;
      case '^': reference(); break;
      default:
        if (rest_.starts_with('<')) skip_past('>');  // a unit or a length
    }
    node.text.remove_suffix(rest_.size());
    node.end_name = names_;
    return node;
  }

 private:
  char next() {
    const char c = rest_.front();
    rest_.remove_prefix(1);
    return c;
  }
  void skip_past(char c) { rest_.remove_prefix(rest_.find(c) + 1); }

  void fields(schema_node& of) {
    if (rest_.starts_with('}')) return skip_past('}');
    open_.push_back(&of);
    do {
      ++names_;
      of.parts.push_back(value());
    } while (next() == ',');
    open_.pop_back();
  }
  void elements(schema_node& of) {
    char after = ',';
    for (; after == ',' || after == ':'; after = next()) of.parts.push_back(value());
    if (after == ';') skip_past(']');
  }
  void reference() {
    std::size_t up = 0;
    const char* const end = std::from_chars(rest_.data(), rest_.data() + rest_.size(), up).ptr;
    rest_.remove_prefix(static_cast<std::size_t>(end - rest_.data()));
    if (up < open_.size()) open_[open_.size() - 1 - up]->recursive = true;
  }

  std::string_view rest_;
  std::size_t names_ = 0;
  std::vector<schema_node*> open_;  ///< the structs around the current value
};

/// The hash of the name of field `i`. Empty if there is no such field, or it has no name.
std::string_view name_hash(std::string_view names, const schema_node& of, std::size_t i) {
  if (i >= of.parts.size()) return {};
  const std::string_view hash = names.substr((of.parts[i].first_name - 1) * name_bytes, name_bytes);
  return hash == std::string_view{"\0\0", name_bytes} ? std::string_view{} : hash;
}

std::string moved_field(const schema_node& theirs, std::string_view their_names,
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
    if (auto why = moved_field(theirs.parts[i], their_names, mine.parts[i], own); !why.empty())
      return why;
  return {};
}

}  // namespace

schema_node parse_shape(std::string_view shape) { return shape_parser{shape}.value(); }

schema::schema(std::string of_shape, std::vector<std::string_view> of_fields,
               std::string_view of_event, key_reader of_key)
    : shape(std::move(of_shape)), fields(std::move(of_fields)), event(of_event), key_in(of_key) {
  for (const std::string_view field : fields) {
    const std::uint64_t hash = field.empty() ? 0 : route_hash(field) % 0xffff + 1;
    names += static_cast<char>(hash >> 8);
    names += static_cast<char>(hash & 0xff);
  }
}

std::string schema_conflict(stored_schema stored, const schema& own) {
  if (!stored.event.empty() && stored.event != own.event)
    return "it was stored as the event '" + std::string{stored.event} + "', not '" +
           std::string{own.event} + "'; retry it with a build that expects that name";
  if (stored.shape == own.shape && stored.names == own.names) return {};
  if (auto why = shapes_differ(own.shape, stored.shape)) return "a type has changed: " + *why;
  const schema_node theirs = parse_shape(stored.shape);
  if (stored.names.size() != theirs.end_name * name_bytes) return {};
  return moved_field(theirs, stored.names, parse_shape(own.shape), own);
}

}  // namespace coppice::detail
