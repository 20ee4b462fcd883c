// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/record_format.hpp>

#include <coppice/runtime/durable/schema_tree_private.hpp>
#include <coppice/runtime/durable/value_json_private.hpp>

#include <array>
#include <charconv>
#include <cmath>
#include <vector>

namespace coppice::detail {

namespace {

/// Walks a schema and MessagePack bytes together. The reader's first failure ends all loops.
class state_printer {
 public:
  state_printer(std::span<const std::byte> bytes, const schema& own) : from_(bytes, 0), own_(own) {}

  result<std::string> print() && {
    value(parse_shape(own_.shape));
    if (!from_.at_end()) return error{errc::invalid, "it is damaged"};
    return std::move(out_);
  }

 private:
  void value(const schema_node& of) {
    if (of.text.front() == '^') return recurse(of);
    if (of.text.front() == 'f' || (of.parts.empty() && of.text.ends_with(",f>"))) return real();
    if (of.parts.empty() && !of.is_struct()) return untyped();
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

  void untyped() {
    const auto start = from_.rest();
    if (from_.skip())
      out_ += as_json({reinterpret_cast<const char*>(start.data()), start.size() - from_.left()});
  }

  void real() {
    const bool single = from_.left() > 0 && from_.rest().front() == std::byte{0xca};
    double x = 0;
    from_.real(x);
    std::array<char, 32> digits{};
    if (single) std::to_chars(digits.data(), &digits.back(), static_cast<float>(x));
    else std::to_chars(digits.data(), &digits.back(), x);
    const char* const quote = std::isfinite(x) ? "" : "\"";
    out_.append(quote).append(digits.data()).append(quote);
  }

  std::string_view name_of(const schema_node& field) const {
    return own_.fields[field.first_name - 1];
  }

  void fields(const schema_node& of) {
    const bool named = of.parts.empty() || !name_of(of.parts.front()).empty();
    std::size_t count = 0;
    from_.array(count);
    around_.push_back(&of);
    out_ += named ? '{' : '[';
    for (std::size_t i = 0; i < count && from_.ok(); ++i) {
      const bool known = i < of.parts.size();
      if (i > 0) out_ += ',';
      if (named)
        out_ +=
            '"' + (known ? std::string{name_of(of.parts[i])} : '#' + std::to_string(i + 1)) + "\":";
      if (known) value(of.parts[i]);
      else untyped();
    }
    out_ += named ? '}' : ']';
    around_.pop_back();
  }

  /// `^n` counts the structs around it in the schema, not in the data.
  void recurse(const schema_node& reference) {
    std::size_t up = 0;
    std::from_chars(reference.text.data() + 1, reference.text.data() + reference.text.size(), up);
    if (up >= around_.size()) return untyped();
    const std::vector<const schema_node*> before = around_;
    around_.resize(before.size() - 1 - up);
    value(*before[around_.size()]);
    around_ = before;
  }

  void sequence(const schema_node& element) {
    std::size_t count = 0;
    from_.array(count);
    out_ += '[';
    for (std::size_t i = 0; i < count && from_.ok(); ++i) {
      if (i > 0) out_ += ',';
      value(element);
    }
    out_ += ']';
  }

  void map(const schema_node& of) {
    const bool numbers = of.parts[0].text == "i", object = numbers || of.parts[0].text == "s";
    std::size_t count = 0;
    from_.map(count);
    out_ += object ? '{' : '[';
    for (std::size_t i = 0; i < count && from_.ok(); ++i) {
      if (i > 0) out_ += ',';
      out_ += numbers ? "\"" : object ? "" : "[";
      value(of.parts[0]);
      out_ += numbers ? "\":" : object ? ":" : ",";
      value(of.parts[1]);
      if (!object) out_ += ']';
    }
    out_ += object ? '}' : ']';
  }

  /// A value that may be nil itself is stored in an array of one.
  void optional(const schema_node& held) {
    if (from_.next_is_nil()) untyped();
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
  const schema& own_;
  std::vector<const schema_node*> around_;
  std::string out_;
};

}  // namespace

result<std::string> state_as_json(std::string_view value, const schema& own) {
  dedup_table table;
  const auto record = parse_record(value, table);
  if (!record) return record.error();
  if (record->erased) return error{errc::not_found, "it holds no state"};
  if (std::string why = schema_conflict({record->shape, record->names}, own); !why.empty())
    return error{errc::invalid, std::move(why)};
  return state_printer{record->state, own}.print();
}

}  // namespace coppice::detail
