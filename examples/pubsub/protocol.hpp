// SPDX-License-Identifier: BSD-3-Clause
// RESP 2, the protocol of Redis. A command is an array of strings that each have a length, as in
// "*2\r\n$4\r\nECHO\r\n$2\r\nhi\r\n", or an inline command, which is a line of words.
#pragma once

#include <coppice/actors/result.hpp>

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pubsub {

template <class Number>
std::optional<Number> to_number(std::string_view text) {
  Number number = 0;
  const auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (problem != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return number;
}

/// A line such as "*2\r\n" or "$4\r\n".
struct header {
  std::size_t size = 0;  ///< of the line; 0 while it is incomplete
  std::size_t number = 0;
};

inline coppice::result<header> read_header(char type, std::string_view bytes) {
  constexpr std::size_t longest = 13;  // with ten digits
  const std::size_t end = bytes.substr(0, longest).find("\r\n");
  if (end == std::string_view::npos && bytes.size() < longest) return header{};
  if (end != std::string_view::npos && bytes[0] == type)
    if (const auto number = to_number<std::uint32_t>(bytes.substr(1, end - 1)))
      return header{end + 2, *number};
  return coppice::fail(std::string{"expected '"} + type + "' and a length");
}

/// The listener's `find_frame`. Each connection has a copy, which continues where its last call
/// has stopped. A command that arrives byte by byte therefore takes linear time.
class command_finder {
 public:
  /// The length of the command at the start of `bytes`, or 0 while it is incomplete.
  coppice::result<std::size_t> operator()(std::string_view bytes) {
    return bytes.starts_with('*') ? find_array(bytes) : find_line(bytes);
  }

 private:
  coppice::result<std::size_t> find_array(std::string_view bytes) {
    if (checked_ == 0) {
      const auto array = read_header('*', bytes);
      if (!array) return array.error();
      checked_ = array->size;
      missing_strings_ = array->number;
    }
    for (; missing_strings_ > 0; --missing_strings_) {
      const auto next = read_header('$', bytes.substr(checked_));
      if (!next) return next.error();
      const std::size_t end = checked_ + next->size + next->number + 2;
      if (next->size == 0 || end > bytes.size()) return std::size_t{0};
      if (bytes.substr(end - 2, 2) != "\r\n") return coppice::fail("a string has the wrong length");
      checked_ = end;
    }
    return std::exchange(checked_, 0);
  }

  std::size_t find_line(std::string_view bytes) {
    const std::size_t end = bytes.find('\n', std::exchange(checked_, bytes.size()));
    if (end == std::string_view::npos) return 0;
    checked_ = 0;
    return end + 1;
  }

  std::size_t checked_ = 0;  ///< bytes of the current command
  std::size_t missing_strings_ = 0;
};

/// The words of a command that `command_finder` has accepted.
inline std::vector<std::string> decode(std::string_view command) {
  if (!command.starts_with('*')) {
    std::istringstream line{std::string{command}};
    return {std::istream_iterator<std::string>{line}, std::istream_iterator<std::string>{}};
  }
  const header array = read_header('*', command).value();
  command.remove_prefix(array.size);
  std::vector<std::string> words(array.number);
  for (std::string& word : words) {
    const header next = read_header('$', command).value();
    word = command.substr(next.size, next.number);
    command.remove_prefix(next.size + next.number + 2);
  }
  return words;
}

// Replies.

inline std::string bulk(const std::string& text) {
  return '$' + std::to_string(text.size()) + "\r\n" + text + "\r\n";
}

inline std::string bulk_or_null(const std::optional<std::string>& text) {
  return text ? bulk(*text) : "$-1\r\n";
}

inline std::string integer(std::int64_t number) { return ':' + std::to_string(number) + "\r\n"; }

/// The text may quote a client's bytes, whose line breaks would end the reply.
inline std::string error_reply(std::string text) {
  std::ranges::replace(text, '\r', ' ');
  std::ranges::replace(text, '\n', ' ');
  return "-ERR " + text + "\r\n";
}

}  // namespace pubsub
