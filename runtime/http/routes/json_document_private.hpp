// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/http/detail/json_value.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json/value.hpp>

namespace coppice::detail {

/// A value, or the name of a member. It is followed by its elements, or by a name and a value for
/// each member.
struct json_token {
  enum class kind : std::uint8_t { null, yes, no, number, text, array, object };

  kind is = kind::null;
  bool is_copied = false;  ///< its text is not a part of the input
  std::uint32_t size = 0;  ///< its bytes, elements or members
  std::uint32_t at = 0;  ///< where its text begins, or the number of the token after its content
};

/// Parsed JSON, as a list of tokens that refer to the input. Each number stays as it was written,
/// because Boost.JSON rounds numbers inexactly, and before the type of their field is known.
class json_document {
 public:
  /// The largest `max_depth`, which bounds the stack of the parser and of the document's readers.
  static constexpr std::uint32_t depth_limit = 100;
  /// Whether the text has nothing but white space and a byte order mark.
  static bool is_blank(std::string_view text) noexcept;

  /// An empty object.
  json_document();
  /// A string.
  explicit json_document(std::string_view value);
  json_document(const json_document&) = delete;
  json_document& operator=(const json_document&) = delete;

  /// `text` must outlive the document, and may begin with a UTF-8 byte order mark. A blank text
  /// leaves the document as it is. Fails with `limit` beyond `max_depth`, and otherwise with
  /// `invalid`, the cause and the position. The document must not be read after a failure.
  result<void> parse(std::string_view text, std::uint32_t max_depth);

  bool is_object() const noexcept { return tokens_.front().is == json_token::kind::object; }
  /// Adds a string to the object, or replaces a member with it. Invalidates all views of texts.
  void set_member(std::string_view name, std::string_view value);
  json_value root() const noexcept { return {*this, 0}; }

  const json_token& token(std::uint32_t number) const noexcept { return tokens_[number]; }
  /// The number of the token that follows this one and its content.
  std::uint32_t after(std::uint32_t number) const noexcept {
    return tokens_[number].is >= json_token::kind::array ? tokens_[number].at : number + 1;
  }
  /// Of a number, a string or a name.
  std::string_view text_of(std::uint32_t number) const noexcept {
    const json_token& x = tokens_[number];
    return {(x.is_copied ? copies_.data() : input_.data()) + x.at, x.size};
  }

  bool ignores_unknown_fields = false;

 private:
  class builder;

  void add_copy(std::string_view text);

  std::vector<json_token> tokens_;
  std::string_view input_;
  std::string copies_;
};

/// As `boost::json::parse`, but each real number gets the nearest `double`. Null if `text` is
/// invalid, or has more than 100 levels.
boost::json::value parse_json_exactly(std::string_view text);

}  // namespace coppice::detail
