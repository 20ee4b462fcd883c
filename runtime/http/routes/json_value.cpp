// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/detail/json_value.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/detail/enum_table.hpp>
#include <coppice/runtime/http/routes/json_document_private.hpp>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>

namespace coppice::detail {

namespace {

using token_kind = json_token::kind;

/// A number's exact value: its sign, and `digits` times ten to the power of `exponent`.
struct decimal_number {
  bool is_negative = false;
  std::string digits;  ///< without leading or trailing zeros; empty: the number is zero
  std::int64_t exponent = 0;

  /// How many digits precede the decimal point; 0 or less: the number is less than 1.
  std::int64_t whole_digits() const { return std::ssize(digits) + exponent; }
};

/// JSON's grammar for a number, except that leading zeros are allowed.
std::optional<decimal_number> parse_decimal(std::string_view text) {
  const auto take = [&text](std::string_view any_of) {
    const bool found = !text.empty() && any_of.find(text.front()) != std::string_view::npos;
    text.remove_prefix(found ? 1 : 0);
    return found;
  };
  bool is_complete = true;
  const auto take_digits = [&text, &is_complete] {
    const std::string_view digits = text.substr(0, text.find_first_not_of("0123456789"));
    text.remove_prefix(digits.size());
    is_complete = is_complete && !digits.empty();
    return digits;
  };
  decimal_number x{take("-"), std::string{take_digits()}};
  if (take(".")) {
    const std::string_view fraction = take_digits();
    x.digits += fraction;
    x.exponent = -std::ssize(fraction);
  }
  if (take("eE")) {
    constexpr std::int64_t beyond_any_text = std::int64_t{1} << 40;
    const bool is_negative = !take("+") && take("-");
    std::int64_t power = 0;
    for (const char c : take_digits()) power = std::min(10 * power + (c - '0'), beyond_any_text);
    x.exponent += is_negative ? -power : power;
  }
  if (!is_complete || !text.empty()) return std::nullopt;
  x.digits.erase(0, x.digits.find_first_not_of('0'));
  for (; x.digits.ends_with('0'); ++x.exponent) x.digits.pop_back();
  return x;
}

template <class Integer>
std::optional<Integer> plain_integer_in(std::string_view text) {
  Integer n{};
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, n);
  return read.ec == std::errc{} && read.ptr == end ? std::optional{n} : std::nullopt;
}

template <class Integer>
std::optional<Integer> whole_number_in(std::string_view text) {
  constexpr std::int64_t max_digits = 20;
  if (const auto plain = plain_integer_in<Integer>(text)) return plain;
  std::optional<decimal_number> x = parse_decimal(text);
  if (x && x->digits.empty()) return Integer{0};
  if (!x || x->exponent < 0 || x->whole_digits() > max_digits) return std::nullopt;
  x->digits.append(static_cast<std::size_t>(x->exponent), '0');
  return plain_integer_in<Integer>((x->is_negative ? "-" : "") + x->digits);
}

template <class Integer>
Integer integer_in(const json_value& place, std::string_view text, Integer min, Integer max) {
  const std::optional<Integer> n = whole_number_in<Integer>(text);
  if (!n || *n < min || *n > max)
    place.reject("must be an integer from " + std::to_string(min) + " to " + std::to_string(max));
  return *n;
}

/// `demand` begins the error.
std::uint64_t enumerator_in(const json_value& place, std::string_view text, const enum_table& of,
                            std::string demand) {
  constexpr std::size_t max_listed = 20;
  for (const enum_table::entry& x : of.entries)
    if (x.name == text) return x.bits;
  if (const auto n = whole_number_in<std::uint64_t>(text); n && *n <= of.max) return *n;
  if (const auto n = whole_number_in<std::int64_t>(text); n && *n < 0 && *n >= of.min)
    return static_cast<std::uint64_t>(*n);
  // Without names, an enum based on `bool` is a boolean.
  if (of.max == 1 && (text == "true" || text == "false")) return text == "true" ? 1 : 0;
  for (const enum_table::entry& x : of.entries.first(std::min(of.entries.size(), max_listed)))
    demand.append(" '").append(x.name) += "',";
  if (of.entries.size() > max_listed)
    demand += " one of " + std::to_string(of.entries.size() - max_listed) + " other names,";
  demand += " or an integer from " + std::to_string(of.min) + " to " + std::to_string(of.max);
  place.reject(text.empty() ? demand : demand + ", but is '" + clipped(text, 64) + "'");
}

template <class Real>
Real real_in(const json_value& place, std::string_view text) {
  Real x{};
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, x);
  if (read.ec == std::errc{} && read.ptr == end && std::isfinite(x)) return x;
  const std::optional<decimal_number> exact = parse_decimal(text);
  if (!exact) place.reject("must be a finite number");
  // `from_chars` also refuses a number whose nearest value is zero.
  if (exact->whole_digits() <= 0) return exact->is_negative ? -Real{0} : Real{0};
  std::string range = "must be a finite number, of a magnitude up to ";
  append_json_real(range, std::numeric_limits<Real>::max());
  place.reject(std::move(range));
}

}  // namespace

bool json_value::is_null() const noexcept {
  return document_->token(token_).is == token_kind::null;
}
bool json_value::is_text() const noexcept {
  return document_->token(token_).is == token_kind::text;
}
bool json_value::is_array() const noexcept {
  return document_->token(token_).is == token_kind::array;
}

bool json_value::boolean() const {
  const token_kind is = document_->token(token_).is;
  if (is == token_kind::yes || is == token_kind::no) return is == token_kind::yes;
  const std::string_view word = is_text() ? text() : "";
  if (word != "true" && word != "false") reject("must be true or false");
  return word == "true";
}

std::int64_t json_value::integer(std::int64_t min, std::int64_t max) const {
  return integer_in(*this, spelling(), min, max);
}

std::uint64_t json_value::natural(std::uint64_t max) const {
  return integer_in<std::uint64_t>(*this, spelling(), 0, max);
}

void json_value::read_real(float& into) const { into = real_in<float>(*this, spelling()); }
void json_value::read_real(double& into) const { into = real_in<double>(*this, spelling()); }

std::string_view json_value::spelling() const {
  const token_kind is = document_->token(token_).is;
  return is == token_kind::number || is == token_kind::text ? document_->text_of(token_) : "";
}

std::string_view json_value::text() const {
  if (!is_text()) reject("must be a string");
  return document_->text_of(token_);
}

json_time json_value::time() const {
  const auto time = is_text() ? parse_rfc3339(text()) : std::nullopt;
  if (!time) reject("must be an RFC 3339 time, such as \"2030-01-31T12:00:00Z\"");
  if (!has_rfc3339_year(*time)) reject("must be a time in the years 0 to 9999, also in UTC");
  return *time;
}

std::uint64_t json_value::enumerator(const enum_table& of) const {
  const token_kind is = document_->token(token_).is;
  if (of.max == 1 && (is == token_kind::yes || is == token_kind::no)) return boolean() ? 1 : 0;
  return enumerator_in(*this, spelling(), of, "must be");
}

std::uint64_t json_value::enumerator_in_name(const enum_table& of) const {
  return enumerator_in(*this, name_, of, "has a key that must be");
}

std::size_t json_value::size() const {
  if (!is_array()) reject("must be an array");
  return document_->token(token_).size;
}

void json_value::require_size(std::size_t elements) const {
  if (size() != elements) reject("must have " + std::to_string(elements) + " elements");
}

json_value json_value::first_element() const noexcept {
  json_value first = child(token_ + 1, {});
  first.index_ = 0;
  return first;
}

void json_value::advance() noexcept {
  token_ = document_->after(token_);
  ++index_;
}

std::uint32_t json_value::end_of_object() const {
  const json_token& own = document_->token(token_);
  if (own.is != token_kind::object) reject("must be an object");
  return own.at;
}

std::vector<json_value> json_value::members() const {
  std::vector<std::uint32_t> names;
  for (std::uint32_t at = token_ + 1, end = end_of_object(); at < end;
       at = document_->after(at + 1))
    names.push_back(at);
  const auto name_at = [this](std::uint32_t at) { return document_->text_of(at); };
  std::ranges::reverse(names);
  std::ranges::stable_sort(names, {}, name_at);
  names.erase(std::ranges::unique(names, {}, name_at).begin(), names.end());
  std::ranges::sort(names);
  std::vector<json_value> all;
  all.reserve(names.size());
  for (const std::uint32_t at : names) all.push_back(child(at + 1, name_at(at)));
  return all;
}

std::uint32_t json_value::token_of(std::string_view name) const {
  std::uint32_t found = 0;
  for (std::uint32_t at = token_ + 1, end = end_of_object(); at < end;
       at = document_->after(at + 1))
    if (document_->text_of(at) == name) found = at + 1;
  return found;
}

std::optional<json_value> json_value::member(std::string_view name) const {
  const std::uint32_t found = token_of(name);
  if (found == 0) return std::nullopt;
  return child(found, name);
}

void json_value::find_members(std::span<const std::string_view> known,
                              std::span<std::uint32_t> tokens) const {
  std::size_t next = 0;  // most senders keep the order of the fields
  for (std::uint32_t at = token_ + 1, end = end_of_object(); at < end;
       at = document_->after(at + 1)) {
    const std::string_view name = document_->text_of(at);
    if (next >= known.size() || known[next] != name)
      next = static_cast<std::size_t>(std::ranges::find(known, name) - known.begin());
    if (next < known.size()) {
      if (!tokens.empty()) tokens[next] = at + 1;
      ++next;
      continue;
    }
    if (document_->ignores_unknown_fields) continue;
    std::string fields;
    for (const std::string_view field : known) fields.append(fields.empty() ? "" : ", ") += field;
    reject_member(name, "is unknown; " + (known.empty() ? "there are no fields" : "use " + fields));
  }
}

std::string json_value::path() const {
  if (!parent_) return {};
  const std::string above = parent_->path();
  if (index_ != no_index) return above + '[' + std::to_string(index_) + ']';
  return above + (above.empty() ? "" : ".") + clipped(name_, 64);
}

void json_value::reject(std::string what) const { throw json_mistake{path(), std::move(what)}; }

void json_value::reject_member(std::string_view name, std::string what) const {
  child(token_, name).reject(std::move(what));
}

}  // namespace coppice::detail
