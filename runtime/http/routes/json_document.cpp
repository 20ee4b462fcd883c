// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/routes/json_document_private.hpp>

#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>
#include <charconv>
#include <string>

#include <boost/json/basic_parser_impl.hpp>

namespace coppice::detail {

namespace {

/// A handler for `boost::json::basic_parser`, which must get its whole input at once.
class json_tree_builder {
 public:
  using text = boost::json::string_view;
  using failure = boost::system::error_code;
  static constexpr std::size_t max_object_size = boost::json::object::max_size(),
                               max_array_size = boost::json::array::max_size(),
                               max_key_size = boost::json::string::max_size(),
                               max_string_size = boost::json::string::max_size();

  json_tree_builder(const boost::json::storage_ptr& arena, std::vector<std::string_view>& numbers)
      : values_(arena), numbers_(numbers) {
    values_.reset(arena);
  }
  boost::json::value release() noexcept { return values_.release(); }

  static bool on_document_begin(failure&) { return true; }
  static bool on_document_end(failure&) { return true; }
  static bool on_object_begin(failure&) { return true; }
  static bool on_array_begin(failure&) { return true; }
  static bool on_number_part(text, failure&) { return true; }
  static bool on_comment_part(text, failure&) { return true; }
  static bool on_comment(text, failure&) { return true; }
  bool on_object_end(std::size_t size, failure&) { return values_.push_object(size), true; }
  bool on_array_end(std::size_t size, failure&) { return values_.push_array(size), true; }
  bool on_key_part(text s, std::size_t, failure&) { return values_.push_chars(s), true; }
  bool on_key(text s, std::size_t, failure&) { return values_.push_key(s), true; }
  bool on_string_part(text s, std::size_t, failure&) { return values_.push_chars(s), true; }
  bool on_string(text s, std::size_t, failure&) { return values_.push_string(s), true; }
  bool on_bool(bool x, failure&) { return values_.push_bool(x), true; }
  bool on_null(failure&) { return values_.push_null(), true; }
  bool on_int64(std::int64_t, text s, failure&) { return on_number(s); }
  bool on_uint64(std::uint64_t, text s, failure&) { return on_number(s); }
  bool on_double(double, text s, failure&) { return on_number(s); }

 private:
  bool on_number(text s) {
    values_.push_uint64(numbers_.size());
    numbers_.emplace_back(s.data(), s.size());
    return true;
  }

  boost::json::value_stack values_;
  std::vector<std::string_view>& numbers_;
};

std::string_view without_byte_order_mark(std::string_view text) noexcept {
  constexpr std::string_view mark = "\xef\xbb\xbf";
  if (text.starts_with(mark)) text.remove_prefix(mark.size());
  return text;
}

/// Columns count characters, as editors do.
std::string position_in_json(std::string_view text, std::size_t at) {
  constexpr std::size_t shown_bytes = 16;
  const std::string_view before = text.substr(0, at), line = before.substr(before.rfind('\n') + 1);
  const auto begins_character = [](char c) { return (static_cast<unsigned char>(c) >> 6) != 2; };
  const std::string_view next =
      text.substr(at, std::min(text.find_first_of("\r\n", at) - at, shown_bytes));
  return "at line " + std::to_string(std::count(before.begin(), before.end(), '\n') + 1) +
         ", column " +
         std::to_string(std::count_if(line.begin(), line.end(), begins_character) + 1) +
         (next.empty() ? "" : ", before '" + http::to_utf8(next) + "'");
}

template <class Number>
bool assign_number(std::string_view text, boost::json::value& to) {
  Number n{};
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, n);
  if (read.ec != std::errc{} || read.ptr != end) return false;
  to = n;
  return true;
}

void convert_numbers(const json_document& from, boost::json::value& x) {
  if (boost::json::array* const array = x.if_array()) {
    for (boost::json::value& element : *array) convert_numbers(from, element);
  } else if (boost::json::object* const object = x.if_object()) {
    for (auto& member : *object) convert_numbers(from, member.value());
  } else if (x.is_number()) {
    const std::string_view text = from.number(x);
    if (!assign_number<std::int64_t>(text, x) && !assign_number<std::uint64_t>(text, x) &&
        !assign_number<double>(text, x))
      x = text;
  }
}

}  // namespace

boost::json::value parse_json_exactly(std::string_view text) {
  json_document parsed;
  if (!parsed.parse(text, json_document::depth_limit)) return nullptr;
  boost::json::value copy(parsed.tree(), boost::json::storage_ptr{});
  convert_numbers(parsed, copy);
  return copy;
}

bool json_document::is_blank(std::string_view text) noexcept {
  return without_byte_order_mark(text).find_first_not_of(" \t\r\n") == std::string_view::npos;
}

result<void> json_document::parse(std::string_view text, std::uint32_t max_depth) {
  if (is_blank(text)) return {};
  text = without_byte_order_mark(text);
  boost::json::parse_options limits;
  limits.max_depth = max_depth;
  boost::json::basic_parser<json_tree_builder> parser{limits, &arena_, numbers_};
  boost::system::error_code failure;
  const std::size_t end = parser.write_some(false, text.data(), text.size(), failure);
  if (!failure && end < text.size()) failure = boost::json::error::extra_data;
  if (!failure) {
    tree_ = parser.handler().release();
    return {};
  }
  if (failure == boost::json::error::too_deep)
    return error{errc::limit, position_in_json(text, end)};
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff") ||
      text.substr(0, 2).find('\0') != std::string_view::npos)
    return error{errc::invalid, "it is encoded as UTF-16 or UTF-32; send UTF-8"};
  return error{errc::invalid, (http::is_utf8(text) ? "" : "it is not valid UTF-8; ") +
                                  failure.message() + ' ' + position_in_json(text, end)};
}

}  // namespace coppice::detail
