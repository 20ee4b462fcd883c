// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/detail/json_value.hpp>

#include <coppice/actors/detail/clipped.hpp>

#include <algorithm>
#include <charconv>
#include <cmath>

#include <boost/json.hpp>

namespace coppice::detail {

namespace {

const boost::json::value& parsed(const void* value) noexcept {
  return *static_cast<const boost::json::value*>(value);
}

template <class Number>
std::optional<Number> number_in_text(const boost::json::value& value) {
  const boost::json::string* const text = value.if_string();
  if (!text) return std::nullopt;
  Number n{};
  const auto read = std::from_chars(text->begin(), text->end(), n);
  return read.ec == std::errc{} && read.ptr == text->end() ? std::optional{n} : std::nullopt;
}

/// A number with a fraction or an exponent was parsed as a double, and may have been rounded.
template <class Integer>
Integer integer_in(const json_value& place, const boost::json::value& value, Integer min,
                   Integer max) {
  std::optional<Integer> n = number_in_text<Integer>(value);
  if (value.is_int64() || value.is_uint64()) {
    boost::json::error_code out_of_range;
    if (const auto exact = value.to_number<Integer>(out_of_range); !out_of_range) n = exact;
  }
  if (!n || *n < min || *n > max)
    place.reject("must be an integer from " + std::to_string(min) + " to " + std::to_string(max));
  return *n;
}

const boost::json::object& object_in(const json_value& place, const boost::json::value& value) {
  if (!value.is_object()) place.reject("must be an object");
  return value.get_object();
}

}  // namespace

bool json_value::is_null() const noexcept { return parsed(value_).is_null(); }
bool json_value::is_text() const noexcept { return parsed(value_).is_string(); }

bool json_value::boolean() const {
  const boost::json::value& value = parsed(value_);
  if (value.is_bool()) return value.get_bool();
  const std::string_view word = value.is_string() ? text() : "";
  if (word != "true" && word != "false") reject("must be true or false");
  return word == "true";
}

std::int64_t json_value::integer(std::int64_t min, std::int64_t max) const {
  return integer_in(*this, parsed(value_), min, max);
}

std::uint64_t json_value::natural(std::uint64_t max) const {
  return integer_in<std::uint64_t>(*this, parsed(value_), 0, max);
}

double json_value::real(double max) const {
  const boost::json::value& value = parsed(value_);
  const std::optional<double> x =
      value.is_number() ? value.to_number<double>() : number_in_text<double>(value);
  if (!x || !(std::abs(*x) <= max)) reject("must be a finite number");
  return *x;
}

std::string_view json_value::text() const {
  const boost::json::string* const text = parsed(value_).if_string();
  if (!text) reject("must be a string");
  return {text->data(), text->size()};
}

json_time json_value::time() const {
  const auto time = parsed(value_).is_string() ? parse_rfc3339(text()) : std::nullopt;
  if (!time) reject("must be an RFC 3339 time, such as \"2030-01-31T12:00:00Z\"");
  return *time;
}

std::size_t json_value::size() const {
  if (!parsed(value_).is_array()) reject("must be an array");
  return parsed(value_).get_array().size();
}

void json_value::require_size(std::size_t elements) const {
  if (size() != elements) reject("must have " + std::to_string(elements) + " elements");
}

json_value json_value::element(std::size_t index) const {
  json_value child{&parsed(value_).at(index)};
  child.parent_ = this;
  child.index_ = index;
  return child;
}

std::vector<std::string_view> json_value::names() const {
  std::vector<std::string_view> all;
  for (const auto& each : object_in(*this, parsed(value_)))
    all.emplace_back(each.key().data(), each.key().size());
  return all;
}

std::optional<json_value> json_value::member(std::string_view name) const {
  const boost::json::value* const found = object_in(*this, parsed(value_)).if_contains(name);
  if (!found) return std::nullopt;
  json_value child{found};
  child.parent_ = this;
  child.name_ = name;
  return child;
}

void json_value::allow_only(std::span<const std::string_view> known) const {
  for (const auto& each : object_in(*this, parsed(value_))) {
    const std::string_view name{each.key().data(), each.key().size()};
    if (std::find(known.begin(), known.end(), name) != known.end()) continue;
    std::string fields;
    for (const std::string_view field : known) fields.append(fields.empty() ? "" : ", ") += field;
    reject_member(name, "is unknown; " + (known.empty() ? "there are no fields" : "use " + fields));
  }
}

std::string json_value::path() const {
  if (!parent_) return {};
  const std::string above = parent_->path();
  if (index_) return above + '[' + std::to_string(*index_) + ']';
  return above + (above.empty() ? "" : ".") + clipped(name_, 64);
}

void json_value::reject(std::string what) const { throw json_mistake{path(), std::move(what)}; }

void json_value::reject_member(std::string_view name, std::string what) const {
  json_value child{nullptr};
  child.parent_ = this;
  child.name_ = name;
  child.reject(std::move(what));
}

}  // namespace coppice::detail
