// SPDX-License-Identifier: BSD-3-Clause
// The limits on what users type. The forms of index.html have the same ones.
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/http/http.hpp>

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

namespace chat {

/// Whether the text has 1 to `max_characters` characters, and no ASCII control character. The
/// listener and the router pass on only valid UTF-8.
inline bool is_line(std::string_view text, std::ptrdiff_t max_characters) {
  const auto begins_character = [](unsigned char byte) { return (byte & 0xC0) != 0x80; };
  const auto is_control = [](unsigned char byte) { return byte < 0x20 || byte == 0x7F; };
  return !text.empty() && std::ranges::count_if(text, begins_character) <= max_characters &&
         std::ranges::none_of(text, is_control);
}

/// The router copies these fields into every frame, so a frame cannot name another room or user.
struct caller {
  std::string room, user;
};

/// In this example, users choose their names. A real service verifies a session here.
inline coppice::result<caller> check_caller(const coppice::http::request& request) {
  const auto room = request.query.find("room"), user = request.query.find("user");
  if (room == request.query.end() || !is_line(room->second, 32) || user == request.query.end() ||
      !is_line(user->second, 32)) {
    return coppice::fail("room and user must each be one line of 1 to 32 characters");
  }
  return caller{room->second, user->second};
}

inline coppice::result<void> check_text(std::string_view text) {
  if (!is_line(text, 500)) {
    return coppice::fail("a message must be one line of 1 to 500 characters");
  }
  return {};
}

}  // namespace chat
