// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/http.hpp>

#include <ctime>
#include <optional>
#include <string>
#include <string_view>

/// The syntax and framing of messages, from RFC 9110 and RFC 9112. Pure functions.
namespace coppice::http {

/// Whether `text` can be a method or a header name.
bool is_token(std::string_view text);

/// Whether `text` contains a line break or a zero byte.
bool breaks_line(std::string_view text);

/// Whether `text` is valid in a Host header: a host, which may be empty, and an optional port.
bool is_authority(std::string_view text);

struct absolute_target {
  std::string authority;
  std::string origin_form;  ///< the path and the query
};

/// Splits `http://host/path?query`. Empty if `text` is not an HTTP URL, or if it names a user.
std::optional<absolute_target> split_absolute_target(std::string_view text);

/// Empty if it is missing. `name` is in small letters.
std::string_view header_in(const request& asked, const char* name);

/// The value of WWW-Authenticate in a 401 (RFC 6750, 3).
std::string bearer_challenge(bool had_token);

/// Formats the value of a Date header, independently of the locale.
std::string format_date(std::time_t time);

/// Whether a response with this status may have a body.
bool allows_content(unsigned status);

struct response_framing {
  bool streamed = false;  ///< the length of the body is unknown
  bool chunked = true;  ///< the client understands chunks
  bool keep_alive = false;
};

/// Appends the status line and the headers of a response, including the final empty line.
void append_head(std::string& to, const response& answer, response_framing framing,
                 std::time_t now);

}  // namespace coppice::http
