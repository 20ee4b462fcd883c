// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/value_json_private.hpp>

#include <coppice/actors/detail/hex_private.hpp>
#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/runtime/durable/detail/record_format.hpp>

#include <array>
#include <charconv>
#include <cmath>
#include <map>
#include <vector>

#include <boost/json.hpp>

namespace coppice::detail {

namespace {

/// What the next value is, by its first byte.
enum class kind : std::uint8_t { nil, boolean, integer, real, text, bytes, array, map };

kind kind_of(unsigned tag) noexcept {
  if (tag < 0x80 || tag >= 0xe0 || (tag >= 0xcc && tag <= 0xd3)) return kind::integer;
  if (tag < 0x90 || tag == 0xde || tag == 0xdf) return kind::map;
  if (tag < 0xa0 || tag == 0xdc || tag == 0xdd) return kind::array;
  if (tag < 0xc0 || (tag >= 0xd9 && tag <= 0xdb)) return kind::text;
  if (tag == 0xc2 || tag == 0xc3) return kind::boolean;
  if (tag >= 0xc4 && tag <= 0xc6) return kind::bytes;
  if (tag == 0xca || tag == 0xcb) return kind::real;
  return kind::nil;
}

/// The enums with names in a schema. It takes the nodes of any tree that was parsed from the
/// schema's own `shape`, and recognises them by their position in that text.
class enum_positions {
 public:
  enum_positions() = default;
  explicit enum_positions(const schema& of) { add(of, parse_shape(of.shape)); }

  /// Empty if the value has no name.
  std::string_view name_of(const schema_node& at, std::uint64_t bits) const {
    const auto found = integers_.find(at.text.data());
    return found != integers_.end() && found->second ? found->second->name_of(bits) : "";
  }

 private:
  void add(const schema& of, const schema_node& at) {
    if (at.text == "i" && integers_.size() < of.enums.size())
      integers_.emplace(at.text.data(), of.enums[integers_.size()]);
    for (const schema_node& part : at.parts) add(of, part);
  }

  std::map<const char*, const enum_table*> integers_;
};

/// Prints MessagePack as JSON, guided by a schema if there is one. The reader's first failure ends
/// all loops.
class json_printer {
 public:
  explicit json_printer(std::span<const std::byte> bytes) : from_(bytes, 0) {}

  /// Prints null for what cannot be read.
  std::string print() && {
    any_value(0);
    return std::move(out_);
  }

  /// The same with the names of enums. `form` is the part of `own` that the value was written as.
  std::string print(const schema& own, const schema_node& form) && {
    follow(own, form);
    any_value(0, &form);
    return std::move(out_);
  }

  result<std::string> print(const schema& own) && {
    const schema_node root = parse_shape(own.shape);
    follow(own, root);
    value(root);
    if (!from_.at_end()) return error{errc::invalid, "it is damaged"};
    return std::move(out_);
  }

 private:
  void follow(const schema& own, const schema_node& root) {
    own_ = &own;
    enums_ = enum_positions{own};
    std::vector<const schema_node*> around;
    resolve_references(root, around);
  }

  /// `^n` counts the structs around it in the schema, not in the data.
  void resolve_references(const schema_node& of, std::vector<const schema_node*>& around) {
    if (of.text.front() == '^') {
      std::size_t up = 0;
      std::from_chars(of.text.data() + 1, of.text.data() + of.text.size(), up);
      referenced_[&of] = up < around.size() ? around[around.size() - 1 - up] : nullptr;
    }
    if (of.is_struct()) around.push_back(&of);
    for (const schema_node& part : of.parts) resolve_references(part, around);
    if (of.is_struct()) around.pop_back();
  }

  /// Calls `element(i)` for each element, between the two characters of `brackets`.
  template <class F>
  void list(std::string_view brackets, std::size_t count, F element) {
    out_ += brackets[0];
    for (std::size_t i = 0; i < count && from_.ok(); ++i) {
      if (i > 0) out_ += ',';
      element(i);
    }
    out_ += brackets[1];
  }

  /// The default value if reading fails.
  template <class T>
  T take(bool (reader::*read)(T&) noexcept) {
    T x{};
    return (from_.*read)(x) ? x : T{};
  }

  void scalar(const boost::json::value& x) { out_ += boost::json::serialize(x); }

  void skip_to_newest_form() {
    for (std::size_t left = take(&reader::array); left > 1; --left) from_.skip();
  }

  template <class Integer>
  void integer(Integer n, const schema_node* of) {
    const std::string_view name = of ? enums_.name_of(*of, static_cast<std::uint64_t>(n)) : "";
    if (name.empty()) scalar(n);
    else scalar(boost::json::string_view{name});
  }

  /// Skips the nodes that the data does not show: references, and optionals outside an array.
  const schema_node* visible_node(const schema_node* of) const {
    if (of && of->text.starts_with('?') && !of->text.starts_with("??")) of = &of->parts.front();
    return of && of->text.starts_with('^') ? referenced_.at(of) : of;
  }

  void any_elements(unsigned level, const schema_node* of, std::size_t count) {
    const char opening = of ? of->text.front() : '\0';
    std::uint64_t alternative = 0;
    list("[]", count, [&](std::size_t i) {
      if (opening == '|' && i == 0) {
        alternative = take(&reader::unsigned_integer);
        return scalar(alternative);
      }
      const std::uint64_t part = opening == '{' ? i : opening == '<' ? i % 2 : alternative;
      any_value(level + 1, of && part < of->parts.size() ? &of->parts[part] : nullptr);
    });
  }

  /// Prints a struct as an array, and a map as a flat array of its keys and values. `of` may be
  /// null, and only supplies the names of enums.
  void any_value(unsigned level, const schema_node* of = nullptr) {
    constexpr unsigned max_level = 32;
    constexpr unsigned nil_tag = 0xc0;
    const bool is_shown = from_.left() > 0 && level <= max_level;
    const unsigned tag = is_shown ? std::to_integer<unsigned>(from_.rest().front()) : nil_tag;
    of = visible_node(of);
    switch (kind_of(tag)) {
      case kind::boolean: return scalar(take(&reader::boolean));
      case kind::integer:
        return tag == 0xcf ? integer(take(&reader::unsigned_integer), of)
                           : integer(take(&reader::integer), of);
      case kind::real: {
        const double x = take(&reader::real);
        return std::isfinite(x) ? scalar(x)
                                : scalar(std::isnan(x) ? "nan"
                                         : x > 0       ? "inf"
                                                       : "-inf");
      }
      case kind::text: return scalar(boost::json::string_view{take(&reader::text)});
      case kind::bytes:
        out_ += '"';
        for (const std::byte b : take(&reader::bytes))
          append_hex(out_, std::to_integer<unsigned>(b), 2);
        out_ += '"';
        return;
      case kind::array:
        if (!layout_of(from_).later_versions.empty()) {
          skip_to_newest_form();
          return any_value(level + 1, of);
        }
        return any_elements(level, of, take(&reader::array));
      case kind::map: return any_elements(level, of, 2 * take(&reader::map));
      case kind::nil: from_.skip(); return scalar(nullptr);
    }
  }

  void value(const schema_node& of) {
    if (of.text.front() == '^' && referenced_.at(&of)) return value(*referenced_.at(&of));
    if (of.text.front() == 'f' || (of.parts.empty() && of.text.ends_with(",f>"))) return real();
    if (of.parts.empty() && !of.is_struct()) return any_value(0, &of);
    if (!from_.enter()) return;
    switch (of.text.front()) {
      case '{': fields(of); break;
      case '<': map(of); break;
      case '?': optional(of.parts.front()); break;
      case '|': variant(of); break;
      default: sequence(of.parts.front());
    }
    from_.leave();
  }

  void real() {
    const bool single = from_.left() > 0 && from_.rest().front() == std::byte{0xca};
    const double x = take(&reader::real);
    std::array<char, 32> digits{};
    if (single) std::to_chars(digits.data(), &digits.back(), static_cast<float>(x));
    else std::to_chars(digits.data(), &digits.back(), x);
    const char* const quote = std::isfinite(x) ? "" : "\"";
    out_.append(quote).append(digits.data()).append(quote);
  }

  std::string_view name_of(const schema_node& field) const {
    return own_->fields[field.first_name - 1];
  }

  void fields(const schema_node& of) {
    if (has_marks(of)) {
      skip_to_newest_form();
      return fields(of.parts.back());
    }
    const bool named = of.parts.empty() || !name_of(of.parts.front()).empty();
    list(named ? "{}" : "[]", take(&reader::array), [&](std::size_t i) {
      const bool known = i < of.parts.size();
      if (named)
        out_ +=
            '"' + (known ? std::string{name_of(of.parts[i])} : '#' + std::to_string(i + 1)) + "\":";
      if (known) value(of.parts[i]);
      else any_value(0);
    });
  }

  void sequence(const schema_node& element) {
    list("[]", take(&reader::array), [&](std::size_t) { value(element); });
  }

  void map(const schema_node& of) {
    const bool numbers = of.parts[0].text == "i", object = numbers || of.parts[0].text == "s";
    list(object ? "{}" : "[]", take(&reader::map), [&](std::size_t) {
      if (!object) out_ += '[';
      const std::size_t key_at = out_.size();
      value(of.parts[0]);
      if (numbers && out_[key_at] != '"') out_.insert(key_at, 1, '"') += '"';
      out_ += object ? ':' : ',';
      value(of.parts[1]);
      if (!object) out_ += ']';
    });
  }

  /// A value that may be nil itself is stored in an array of one.
  void optional(const schema_node& held) {
    if (from_.next_is_nil()) any_value(0);
    else if (held.text.front() == '?' || held.text == "r") sequence(held);
    else value(held);
  }

  void variant(const schema_node& of) {
    std::size_t count = 0;
    std::uint64_t index = 0;
    if (!from_.array(count) || !from_.unsigned_integer(index) || count != 2 ||
        index >= of.parts.size()) {
      from_.fail("no variant");
      return;
    }
    out_ += R"({"index":)" + std::to_string(index) + R"(,"value":)";
    value(of.parts[index]);
    out_ += '}';
  }

  reader from_;
  const schema* own_ = nullptr;
  enum_positions enums_;
  std::map<const schema_node*, const schema_node*> referenced_;  ///< by each `^n`
  std::string out_;
};

}  // namespace

std::string as_json(std::string_view value) {
  return json_printer{std::as_bytes(std::span{value})}.print();
}

std::string as_json(std::string_view value, stored_schema stored, const schema& own) {
  if (!schema_conflict(stored, own).empty()) return as_json(value);
  const shape_match match = match_versions(own.readable().shape, stored.shape);
  if (match.has_newer_version) return as_json(value);  // only the newest version is printed
  return json_printer{std::as_bytes(std::span{value})}.print(own.readable(), match.reading);
}

result<std::string> state_as_json(std::string_view value, const state_type& type) {
  const schema& own = *type.own;
  dedup_table table;
  const auto record = parse_record(value, table);
  if (!record) return record.error();
  if (record->erased) return error{errc::not_found, "it holds no state"};
  if (std::string why = schema_conflict({record->shape, record->names}, own); !why.empty())
    return error{errc::invalid, std::move(why)};
  if (own.with_all_versions || has_versions(record->shape)) {
    const auto converted = convert_record(value, type);
    if (!converted) return converted.error();
    if (!converted->empty()) return json_printer{parse_record(*converted, table)->state}.print(own);
  }
  return json_printer{record->state}.print(own);
}

}  // namespace coppice::detail
