// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/message_private.hpp>

#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>
#include <array>
#include <cstdio>
#include <memory>

#include <boost/beast/core/string.hpp>
#include <boost/beast/http/status.hpp>

namespace coppice::http {

namespace {

bool is_alphanumeric_or(std::string_view others, std::string_view text) {
  return std::all_of(text.begin(), text.end(), [&](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           others.find(c) != std::string_view::npos;
  });
}

/// Only the server sets these headers. A response fetched elsewhere still has its own.
bool is_framing_header(std::string_view name) {
  return name == "content-length" || name == "transfer-encoding" || name == "connection" ||
         name == "keep-alive";
}

/// Headers that are not lists must not be repeated (RFC 9110, 5.3).
bool is_singleton_header(std::string_view name) {
  return name == "content-type" || name == "date" || name == "location" || name == "etag" ||
         name == "last-modified" || name == "retry-after";
}

void append_header(std::string& head, std::string_view name, std::string_view value) {
  head.append(name).append(": ");
  const auto start = std::ssize(head);
  head.append(value);
  // A line break in a value, which may be a user's text, would begin another header.
  std::replace_if(
      head.begin() + start, head.end(),
      [](char c) { return static_cast<unsigned char>(c) < ' ' || c == 0x7f; }, ' ');
  head += "\r\n";
}

/// Valid until the next call on this thread.
std::string_view cached_date(std::time_t now) {
  thread_local std::time_t formatted_at = 0;
  thread_local std::string text;
  if (text.empty() || now != formatted_at) text = format_date(formatted_at = now);
  return text;
}

/// The status line, and all headers but those of the framing.
void append_description(std::string& head, const response& answer, std::time_t now) {
  const auto reason = obsolete_reason(static_cast<boost::beast::http::status>(answer.status));
  head.append("HTTP/1.1 ").append(std::to_string(answer.status)).append(" ");
  head.append(reason.data(), reason.size()).append("\r\n");
  const auto& headers = answer.headers;
  const auto occurs = [&](const char* name, auto from) {
    return std::any_of(from, headers.end(),
                       [&](const auto& h) { return boost::beast::iequals(h.first, name); });
  };
  const auto by_default = [&](const char* name, std::string_view value) {
    if (!value.empty() && !occurs(name, headers.begin())) append_header(head, name, value);
  };
  if (allows_content(answer.status)) by_default("Content-Type", answer.content_type);
  by_default("Cache-Control", "no-store");
  by_default("X-Content-Type-Options", "nosniff");
  by_default("Date", cached_date(now));
  for (auto h = headers.begin(); h != headers.end(); ++h) {
    const std::string name = detail::in_small_letters(h->first);
    const bool replaced = is_singleton_header(name) && occurs(name.c_str(), h + 1);
    if (is_token(name) && !is_framing_header(name) && !replaced)
      append_header(head, h->first, h->second);
  }
}

/// For a response without headers of its own. Valid until the next call on this thread.
std::string_view cached_description(const response& answer, std::time_t now) {
  struct description {
    unsigned status = 0;
    std::time_t at = 0;
    std::string content_type{}, text{};
  };
  // On the heap, because a library that is loaded late has little thread-local storage.
  thread_local const auto cache = std::make_unique<description>();
  description& last = *cache;
  if (answer.status != last.status || now != last.at || answer.content_type != last.content_type) {
    last = {answer.status, now, answer.content_type, {}};
    append_description(last.text, answer, now);
  }
  return last.text;
}

}  // namespace

bool is_token(std::string_view text) {
  return !text.empty() && is_alphanumeric_or("!#$%&'*+-.^_`|~", text);
}

bool breaks_line(std::string_view text) {
  return std::any_of(text.begin(), text.end(),
                     [](char c) { return c == '\r' || c == '\n' || c == '\0'; });
}

bool is_authority(std::string_view text) {
  const auto colon = text.find_last_not_of("0123456789");
  if (colon != std::string_view::npos && text[colon] == ':') text = text.substr(0, colon);
  if (text.size() > 2 && text.starts_with('[') && text.ends_with(']'))
    return is_alphanumeric_or(":.%-_", text.substr(1, text.size() - 2));
  return is_alphanumeric_or("-._~%!$&'()*+,;=", text);
}

std::optional<absolute_target> split_absolute_target(std::string_view text) {
  const std::string start = detail::in_small_letters(text.substr(0, 8));
  if (!start.starts_with("http://") && start != "https://") return std::nullopt;
  text.remove_prefix(text.find('/') + 2);
  const std::string_view authority = text.substr(0, text.find_first_of("/?"));
  if (authority.empty() || authority.starts_with(':') || !is_authority(authority))
    return std::nullopt;
  text.remove_prefix(authority.size());
  absolute_target parts{std::string{authority}, text.starts_with('/') ? "" : "/"};
  parts.origin_form += text;
  return parts;
}

std::string_view header_in(const request& asked, const char* name) {
  // For a few headers, this is faster than `find`, which also needs a `std::string`.
  const std::string_view wanted{name};
  for (const auto& [key, value] : asked.headers)
    if (key == wanted) return value;
  return {};
}

std::string bearer_challenge(bool had_token) {
  return std::string{R"(Bearer realm="coppice")"} + (had_token ? R"(, error="invalid_token")" : "");
}

std::string format_date(std::time_t time) {
  static constexpr std::array days{"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
  static constexpr std::array months{"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                     "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  std::tm utc{};
  ::gmtime_r(&time, &utc);
  std::array<char, 80> text{};
  std::snprintf(text.data(), text.size(), "%s, %02d %s %04d %02d:%02d:%02d GMT",
                days[static_cast<std::size_t>(utc.tm_wday)], utc.tm_mday,
                months[static_cast<std::size_t>(utc.tm_mon)], utc.tm_year + 1900, utc.tm_hour,
                utc.tm_min, utc.tm_sec);
  return text.data();
}

bool allows_content(unsigned status) { return status != 204 && status != 205 && status != 304; }

void append_head(std::string& to, const response& answer, response_framing framing,
                 std::time_t now) {
  if (answer.headers.empty()) to += cached_description(answer, now);
  else append_description(to, answer, now);
  // RFC 9112, 6.3: 204 and 304 end with their headers, but 205 needs a length.
  if (answer.status != 204 && answer.status != 304) {
    if (!framing.streamed)
      to.append("Content-Length: ").append(std::to_string(answer.body.size())).append("\r\n");
    else if (framing.chunked) to += "Transfer-Encoding: chunked\r\n";
  }
  to += framing.keep_alive ? "Connection: keep-alive\r\n\r\n" : "Connection: close\r\n\r\n";
}

}  // namespace coppice::http
