// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

/// The part of the JSON mapping that does not depend on an event's type. It keeps Boost.JSON out of
/// the programs that use routes.
namespace coppice::detail {

class json_document;
struct enum_table;

/// Thrown for a value that does not fit its field.
struct json_mistake {
  std::string field;  ///< such as `items[2].count`
  std::string what;  ///< continues the sentence "field 'count' "
};

/// A time of any precision.
struct json_time {
  std::chrono::sys_seconds seconds;
  std::chrono::nanoseconds fraction;
};

/// A view of one parsed value, which knows its place. It must not outlive its parent. The accessors
/// throw `json_mistake`. Numbers and booleans may also be written as strings, as in a query.
class json_value {
 public:
  json_value(const json_document& in, std::uint32_t token) noexcept
      : document_(&in), token_(token) {}

  bool is_null() const noexcept;
  bool is_text() const noexcept;
  bool is_array() const noexcept;
  bool boolean() const;
  /// Any spelling of a whole number is read exactly, such as 5.0 or 1e3.
  std::int64_t integer(std::int64_t min, std::int64_t max) const;
  std::uint64_t natural(std::uint64_t max) const;
  /// The nearest value.
  void read_real(float& into) const;
  void read_real(double& into) const;
  std::string_view text() const;
  json_time time() const;
  /// The `enum_bits` of a name or a number.
  std::uint64_t enumerator(const enum_table& of) const;
  /// The same for the name that this value has in its object.
  std::uint64_t enumerator_in_name(const enum_table& of) const;

  /// Of an array.
  std::size_t size() const;
  void require_size(std::size_t elements) const;
  /// It must not be read if the array is empty.
  json_value first_element() const noexcept;
  /// Turns an element into the next one, which must not be read after the last.
  void advance() noexcept;

  /// Of an object. Of several members with one name, only the last counts.
  std::vector<json_value> members() const;
  std::string_view name() const noexcept { return name_; }
  std::optional<json_value> member(std::string_view name) const;
  /// 0: there is no such member.
  std::uint32_t token_of(std::string_view name) const;
  /// Sets the token of each of the `known` members, or leaves it 0. Rejects any other member,
  /// unless the document ignores unknown fields.
  void find_members(std::span<const std::string_view> known, std::span<std::uint32_t> tokens) const;
  void allow_only(std::span<const std::string_view> known) const { find_members(known, {}); }
  json_value child(std::uint32_t token, std::string_view name) const noexcept {
    return {*this, token, name};
  }

  [[noreturn]] void reject(std::string what) const;
  [[noreturn]] void reject_member(std::string_view name, std::string what) const;

 private:
  static constexpr std::uint32_t no_index = UINT32_MAX;

  json_value(const json_value& parent, std::uint32_t token, std::string_view name) noexcept
      : document_(parent.document_), token_(token), parent_(&parent), name_(name) {}
  /// The number of the token after an object's members.
  std::uint32_t end_of_object() const;
  std::string path() const;
  /// Of a number or a string; otherwise empty.
  std::string_view spelling() const;

  const json_document* document_;
  std::uint32_t token_, index_ = no_index;
  const json_value* parent_ = nullptr;
  std::string_view name_{};
};

/// Invalid UTF-8 becomes U+FFFD.
void append_json_text(std::string& to, std::string_view text);
void append_json_integer(std::string& to, std::int64_t x);
void append_json_integer(std::string& to, std::uint64_t x);
/// The value's name as a string, or else its number, which `is_key` makes a string too.
void append_json_enumerator(std::string& to, const enum_table& of, std::uint64_t bits,
                            bool is_key = false);
/// NaN and the infinities become `null`.
void append_json_real(std::string& to, double x);
void append_json_real(std::string& to, float x);
/// Whether the time lies in the years 0 to 9999 in UTC, which RFC 3339 can express.
bool has_rfc3339_year(json_time time);
/// RFC 3339 in UTC. A time outside the years 0 to 9999 becomes `null`.
void append_json_time(std::string& to, json_time time);
std::optional<json_time> parse_rfc3339(std::string_view text);

}  // namespace coppice::detail
