// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/shape_tree_private.hpp>

#include <coppice/actors/codec/shape.hpp>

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

}  // namespace

schema_node parse_shape(std::string_view shape) { return shape_parser{shape}.value(); }

bool is_well_formed(std::string_view shape) {
  return !shape.empty() && !shapes_differ("{}", '{' + std::string{shape} + '}') &&
         parse_shape(shape).text == shape;
}

std::string shape_text(const schema_node& of) {
  if (of.parts.empty()) return std::string{of.is_struct() ? "{}" : of.text};
  const char kind = of.text.front();
  std::string text{kind};
  for (const schema_node& part : of.parts) text += shape_text(part) + (kind == '<' ? ':' : ',');
  text.pop_back();
  if (kind == '?') return text;
  const std::size_t length_at = of.text.find_last_not_of("0123456789", of.text.size() - 2);
  return text.append(of.text.substr(of.text[length_at] == ';' ? length_at : of.text.size() - 1));
}

std::string names_in(const schema_node& of, std::string_view names) {
  std::string found;
  for (const schema_node& part : of.parts) {
    if (of.is_struct() && part.first_name * name_bytes <= names.size())
      found += names.substr((part.first_name - 1) * name_bytes, name_bytes);
    found += names_in(part, names);
  }
  return found;
}

}  // namespace coppice::detail
