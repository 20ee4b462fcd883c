// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/log.hpp>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <utility>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/detail/label_private.hpp>

namespace coppice::detail {

namespace {

/// The limit on all texts of a record together. With its prefix and separators, a record still fits
/// into one atomic pipe write (4 KiB), so records of several processes do not interleave.
constexpr std::size_t longest_texts = 2'400;
constexpr std::size_t longest_name = 40, most_fields = 24;

template <class T>
std::string digits(T x) {
  char text[32];
  return {text, std::to_chars(text, text + sizeof text, x).ptr};
}

/// Microsecond precision; nanoseconds for shorter durations.
std::string digits(log_field::milliseconds time) {
  const double ms = time.count();
  if (std::abs(ms) >= 1e15) return digits(ms);
  char text[32];
  const int places = std::abs(ms) < 1e-3 ? 6 : 3;
  char* end = std::to_chars(text, text + sizeof text, ms, std::chars_format::fixed, places).ptr;
  while (end[-1] == '0') --end;
  if (end[-1] == '.') --end;
  return {text, end};
}

/// A name that is safe in every log format.
std::string fit(std::string_view name) {
  std::string text{name.substr(0, longest_name)};
  for (char& c : text) {
    const bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
    if (!letter && (c < '0' || c > '9') && c != '-' && c != '.') c = '_';
  }
  return text.empty() ? "_" : text;
}

using kind = written_record::kind;

struct value_writer {
  std::pair<std::string, kind> operator()(std::string_view x) const {
    return {std::string{x}, kind::text};
  }
  std::pair<std::string, kind> operator()(const error* x) const {
    return {x->message(), kind::text};
  }
  std::pair<std::string, kind> operator()(bool x) const {
    return {x ? "true" : "false", kind::number};
  }
  std::pair<std::string, kind> operator()(log_field::milliseconds x) const {
    if (!std::isfinite(x.count())) return {digits(x.count()), kind::text};
    return {digits(x), kind::milliseconds};
  }
  template <class T>
  std::pair<std::string, kind> operator()(T x) const {
    if constexpr (std::is_floating_point_v<T>)
      if (!std::isfinite(x)) return {digits(x), kind::text};  // JSON has no such number
    return {digits(x), kind::number};
  }
};

/// The length limit per text at which all fit into `room`; long texts get the space that short ones
/// leave unused.
std::size_t fair_share(std::vector<std::size_t> sizes, std::size_t room) {
  std::sort(sizes.begin(), sizes.end());
  std::size_t others = sizes.size();
  for (const std::size_t size : sizes) {
    if (size > room / others) return room / others;
    room -= size;
    --others;
  }
  return std::string::npos;
}

/// Left unquoted if it reads unambiguously as one value.
std::string in_quotes(std::string_view text) {
  const bool plain = !text.empty() && std::none_of(text.begin(), text.end(), [](unsigned char c) {
    return c <= ' ' || c == '"' || c == '\\' || c == '=' || c == 0x7f;
  });
  if (plain) return std::string{text};
  std::string out{'"'};
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    out += c;
  }
  return out += '"';
}

}  // namespace

void log(const cell& here, log_level level, std::string_view text,
         std::span<const log_field> fields, bool is_from_program) noexcept {
  log_record record{here, level, text, fields};
  // The library's actors use the public function too.
  record.is_from_runtime =
      !is_from_program || (is_library_type(record.type()) && !here.type().is_isolated);
  if (level < log_level::off) here.home().watch->on_log(record);
}

std::string log_record::label() const { return current_label(cell_); }

std::string to_string(const log_record& r) {
  constexpr std::array levels{"trace", "debug", "info", "warning", "error"};
  std::string line = std::string{levels.at(static_cast<std::size_t>(r.level))} + ' ' + r.path() +
                     '#' + std::to_string(r.incarnation()) + label_field(r.label()) + ' ' +
                     to_string(written(r));
  for (auto at = line.find('\n'); at != std::string::npos; at = line.find('\n', at))
    line.replace(at, 1, "\\n");
  return line;
}

written_record written(const log_record& r) {
  written_record out{std::string{r.text}, {}};
  const auto add = [&out](written_record::field next) {
    while (std::any_of(out.fields.begin(), out.fields.end(),
                       [&next](const auto& other) { return other.key() == next.key(); }))
      next.name += '_';
    out.fields.push_back(std::move(next));
  };
  const auto kept = r.fields.first(std::min(r.fields.size(), most_fields));
  for (const log_field& f : kept) {
    auto [value, what] = std::visit(value_writer{}, f.value);
    add({fit(f.name), std::move(value), what});
  }
  std::vector<std::size_t> sizes{out.text.size()};
  for (const auto& f : out.fields) sizes.push_back(f.value.size());
  const std::size_t share = fair_share(std::move(sizes), longest_texts);
  if (out.text.size() > share) out.text = clipped(out.text, share);
  for (auto& f : out.fields)
    if (f.value.size() > share) f.value = clipped(f.value, share);
  if (kept.size() < r.fields.size())
    add({"fields_left_out", std::to_string(r.fields.size() - kept.size()), kind::number});
  return out;
}

std::string to_string(const written_record& r) {
  std::string line = r.text;
  for (const auto& f : r.fields) {
    line.append(1, ' ').append(f.name).append(1, '=');
    line += f.what == kind::text ? in_quotes(f.value) : f.value;
    if (f.what == kind::milliseconds) line += "ms";
  }
  return line;
}

}  // namespace coppice::detail
