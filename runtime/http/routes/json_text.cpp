// SPDX-License-Identifier: BSD-3-Clause
// How lists, texts, enums, numbers and times are written in JSON.
#include <coppice/actors/detail/enum_table.hpp>
#include <coppice/runtime/http/detail/json.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdio>

#include <boost/json.hpp>

namespace coppice::detail {

namespace {

template <class Real>
void append_shortest(std::string& to, Real x) {
  std::array<char, 32> digits{};
  if (std::isfinite(x))
    to.append(digits.data(), std::to_chars(digits.begin(), digits.end(), x).ptr);
  else to += "null";
}

bool is_digit(char c) noexcept { return c >= '0' && c <= '9'; }

/// Whether `text` has the form of `shape`, in which 0 stands for any digit.
bool has_shape(std::string_view text, std::string_view shape) {
  return std::equal(text.begin(), text.end(), shape.begin(), shape.end(), [](char c, char wanted) {
    return wanted == '0' ? is_digit(c) : c == wanted || (wanted == 'T' && (c == 't' || c == ' '));
  });
}

int digits_at(std::string_view text, std::size_t at, std::size_t count) {
  int n = 0;
  for (const char c : text.substr(at, count)) n = 10 * n + (c - '0');
  return n;
}

std::optional<std::chrono::minutes> utc_offset_in(std::string_view text) {
  if (text == "Z" || text == "z") return std::chrono::minutes{0};
  // In a query, a plus sign that is not escaped arrives as a space.
  if (text.find_first_of("+- ") != 0) return std::nullopt;
  if (!has_shape(text.substr(1), "00:00") && !has_shape(text.substr(1), "0000"))  // as `%z` writes
    return std::nullopt;
  const int hours = digits_at(text, 1, 2), minutes = digits_at(text, text.size() - 2, 2);
  if (hours > 23 || minutes > 59) return std::nullopt;
  return std::chrono::minutes{(text.front() == '-' ? -1 : 1) * (60 * hours + minutes)};
}

}  // namespace

void append_json_text(std::string& to, std::string_view text) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (std::all_of(text.begin(), text.end(), is_plain)) to.append(1, '"').append(text) += '"';
  else to += boost::json::serialize(boost::json::string{http::to_utf8(text)});
}

void append_json_enumerator(std::string& to, const enum_table& of, std::uint64_t bits,
                            bool is_key) {
  if (const std::string_view name = of.name_of(bits); !name.empty())
    return append_json_text(to, name);
  const std::string number =
      of.min < 0 ? std::to_string(static_cast<std::int64_t>(bits)) : std::to_string(bits);
  if (is_key) append_json_text(to, number);
  else to += number;
}

std::string& json_list::element() { return to.append(std::exchange(is_empty, false) ? "" : ","); }

std::string& json_list::member(std::string_view name) {
  append_json_text(element(), name);
  return to += ':';
}

void append_json_integer(std::string& to, std::int64_t x) { to += std::to_string(x); }
void append_json_integer(std::string& to, std::uint64_t x) { to += std::to_string(x); }

void append_json_real(std::string& to, double x) { append_shortest(to, x); }
void append_json_real(std::string& to, float x) { append_shortest(to, x); }

bool has_rfc3339_year(json_time time) {
  using namespace std::chrono;
  return time.seconds >= sys_days{year{0} / 1 / 1} && time.seconds < sys_days{year{10'000} / 1 / 1};
}

void append_json_time(std::string& to, json_time time) {
  using namespace std::chrono;
  if (!has_rfc3339_year(time)) {
    to += "null";
    return;
  }
  const sys_days midnight = floor<days>(time.seconds);
  const year_month_day date{midnight};
  const auto second = static_cast<int>((time.seconds - midnight).count());
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), "\"%04d-%02u-%02uT%02d:%02d:%02d.%09d",
                static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                static_cast<unsigned>(date.day()), second / 3'600, second / 60 % 60, second % 60,
                static_cast<int>(time.fraction.count()));
  std::string_view written{text.data()};
  while (written.ends_with("000")) written.remove_suffix(3);
  if (written.ends_with('.')) written.remove_suffix(1);
  to.append(written) += "Z\"";
}

std::optional<json_time> parse_rfc3339(std::string_view text) {
  using namespace std::chrono;
  constexpr std::string_view shape = "0000-00-00T00:00:00";
  if (!has_shape(text.substr(0, shape.size()), shape)) return std::nullopt;
  const year_month_day date =
      year{digits_at(text, 0, 4)} / digits_at(text, 5, 2) / digits_at(text, 8, 2);
  const hours hour{digits_at(text, 11, 2)};
  const minutes minute{digits_at(text, 14, 2)};
  const seconds second{digits_at(text, 17, 2)};  // 60 is a leap second
  text.remove_prefix(shape.size());
  std::string fraction;
  if (text.starts_with('.')) {
    for (text.remove_prefix(1); !text.empty() && is_digit(text.front()); text.remove_prefix(1))
      fraction += text.front();
    if (fraction.empty()) return std::nullopt;
  }
  fraction.resize(9, '0');
  const auto offset = utc_offset_in(text);
  if (!offset || !date.ok() || hour.count() > 23 || minute.count() > 59 || second.count() > 60)
    return std::nullopt;
  return json_time{sys_days{date} + hour + minute + second - *offset,
                   nanoseconds{digits_at(fraction, 0, 9)}};
}

}  // namespace coppice::detail
