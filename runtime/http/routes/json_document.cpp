// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/routes/json_document_private.hpp>

#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>
#include <charconv>
#include <functional>
#include <string>
#include <utility>

#include <boost/json/basic_parser_impl.hpp>

namespace coppice::detail {

/// The handler for `boost::json::basic_parser`, which must get the whole input at once.
class json_document::builder {
 public:
  using text = boost::json::string_view;
  using failure = boost::system::error_code;
  using kind = json_token::kind;
  static constexpr std::size_t max_object_size = UINT32_MAX, max_array_size = UINT32_MAX,
                               max_key_size = UINT32_MAX, max_string_size = UINT32_MAX;

  explicit builder(json_document& into) : into_(into) {}

  static bool on_document_begin(failure&) { return true; }
  static bool on_document_end(failure&) { return true; }
  static bool on_comment_part(text, failure&) { return true; }
  static bool on_comment(text, failure&) { return true; }
  static bool on_number_part(text, failure&) { return true; }
  bool on_object_begin(failure&) { return open(kind::object); }
  bool on_array_begin(failure&) { return open(kind::array); }
  bool on_object_end(std::size_t size, failure&) { return close(size); }
  bool on_array_end(std::size_t size, failure&) { return close(size); }
  bool on_key_part(text s, std::size_t size, failure& e) { return on_string_part(s, size, e); }
  bool on_key(text s, std::size_t size, failure& e) { return on_string(s, size, e); }
  bool on_string_part(text s, std::size_t, failure&) {
    into_.copies_.append(s.data(), s.size());
    return true;
  }
  /// The parser decodes escapes into a buffer of its own.
  bool on_string(text s, std::size_t size, failure& e) {
    const std::string_view input = into_.input_;
    if (s.size() == size && std::less_equal{}(input.data(), s.data()) &&
        std::less{}(s.data(), input.data() + input.size()))
      return refer_to(kind::text, s);
    on_string_part(s, size, e);
    return add(kind::text, true, narrow(size), narrow(into_.copies_.size() - size));
  }
  bool on_bool(bool x, failure&) { return add(x ? kind::yes : kind::no); }
  bool on_null(failure&) { return add(kind::null); }
  bool on_int64(std::int64_t, text s, failure&) { return refer_to(kind::number, s); }
  bool on_uint64(std::uint64_t, text s, failure&) { return refer_to(kind::number, s); }
  bool on_double(double, text s, failure&) { return refer_to(kind::number, s); }

 private:
  static std::uint32_t narrow(std::size_t x) noexcept { return static_cast<std::uint32_t>(x); }

  bool add(kind what, bool is_copied = false, std::uint32_t size = 0, std::uint32_t at = 0) {
    into_.tokens_.emplace_back(what, is_copied, size, at);
    return true;
  }
  bool refer_to(kind what, text s) {
    return add(what, false, narrow(s.size()),
               static_cast<std::uint32_t>(s.data() - into_.input_.data()));
  }
  /// Until a token is closed, its `at` is the number of the one around it.
  bool open(kind what) {
    return add(what, false, 0, std::exchange(innermost_, narrow(into_.tokens_.size())));
  }
  bool close(std::size_t size) {
    json_token& closed = into_.tokens_[innermost_];
    innermost_ = std::exchange(closed.at, narrow(into_.tokens_.size()));
    closed.size = narrow(size);
    return true;
  }

  json_document& into_;
  std::uint32_t innermost_ = 0;
};

namespace {

/// Offsets have 32 bits, and `set_member` needs some of them.
constexpr std::size_t max_json_bytes = std::size_t{3} << 30;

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

void copy_tokens(const json_document& from, std::uint32_t number, boost::json::value& to) {
  using kind = json_token::kind;
  const json_token& x = from.token(number);
  if (x.is == kind::array) {
    to.emplace_array();
    for (std::uint32_t at = number + 1; at < x.at; at = from.after(at))
      copy_tokens(from, at, to.get_array().emplace_back(nullptr));
  } else if (x.is == kind::object) {
    to.emplace_object();
    for (std::uint32_t at = number + 1; at < x.at; at = from.after(at + 1))
      copy_tokens(from, at + 1, to.get_object()[from.text_of(at)]);
  } else if (x.is == kind::null) {
    to.emplace_null();
  } else if (x.is == kind::yes || x.is == kind::no) {
    to = x.is == kind::yes;
  } else if (const std::string_view text = from.text_of(number);
             x.is == kind::text ||
             !(assign_number<std::int64_t>(text, to) || assign_number<std::uint64_t>(text, to) ||
               assign_number<double>(text, to))) {
    to = text;
  }
}

}  // namespace

boost::json::value parse_json_exactly(std::string_view text) {
  json_document parsed;
  boost::json::value tree;
  if (parsed.parse(text, json_document::depth_limit)) copy_tokens(parsed, 0, tree);
  return tree;
}

json_document::json_document() {
  constexpr std::size_t usual_tokens = 32;
  tokens_.reserve(usual_tokens);
  tokens_.push_back({.is = json_token::kind::object, .at = 1});
}

json_document::json_document(std::string_view value) { add_copy(value); }

void json_document::add_copy(std::string_view text) {
  tokens_.push_back({json_token::kind::text, true, static_cast<std::uint32_t>(text.size()),
                     static_cast<std::uint32_t>(copies_.size())});
  copies_ += text;
}

/// Of the members with one name, the last one counts.
void json_document::set_member(std::string_view name, std::string_view value) {
  add_copy(name);
  add_copy(value);
  ++tokens_.front().size;
  tokens_.front().at += 2;
}

bool json_document::is_blank(std::string_view text) noexcept {
  return without_byte_order_mark(text).find_first_not_of(" \t\r\n") == std::string_view::npos;
}

result<void> json_document::parse(std::string_view text, std::uint32_t max_depth) {
  if (is_blank(text)) return {};
  text = without_byte_order_mark(text);
  boost::json::parse_options limits;
  limits.max_depth = max_depth;
  if (text.size() > max_json_bytes) return error{errc::invalid, "it has more than 3 GiB"};
  input_ = text;
  tokens_.clear();
  tokens_.reserve(text.size() / sizeof(json_token));
  boost::json::basic_parser<builder> parser{limits, *this};
  boost::system::error_code failure;
  const std::size_t end = parser.write_some(false, text.data(), text.size(), failure);
  if (!failure && end < text.size()) failure = boost::json::error::extra_data;
  if (!failure) return {};
  if (failure == boost::json::error::too_deep)
    return error{errc::limit, position_in_json(text, end)};
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff") ||
      text.substr(0, 2).find('\0') != std::string_view::npos)
    return error{errc::invalid, "it is encoded as UTF-16 or UTF-32; send UTF-8"};
  return error{errc::invalid, (http::is_utf8(text) ? "" : "it is not valid UTF-8; ") +
                                  failure.message() + ' ' + position_in_json(text, end)};
}

}  // namespace coppice::detail
