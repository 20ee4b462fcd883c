// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>
#include <string_view>

/// How group ids and actor keys become keys of the store.
namespace coppice::detail {

/// Escapes `/`, so that the key `a/1` is not below `a`.
inline std::string key_segment(std::string_view text) {
  std::string segment;
  for (const char c : text) {
    if (c == '/' || c == '%') segment += c == '/' ? "%2F" : "%25";
    else segment += c;
  }
  return segment;
}

inline std::string from_key_segment(std::string_view segment) {
  std::string text;
  while (!segment.empty()) {
    const bool slash = segment.starts_with("%2F");
    text += slash ? '/' : segment.front();
    segment.remove_prefix(slash || segment.starts_with("%25") ? 3 : 1);
  }
  return text;
}

inline std::string actor_record_key(std::string_view group, std::string_view key) {
  return "s/" + key_segment(group) + '/' + key_segment(key);
}

/// The lowest key above all that begin with `prefix`, which has a byte other than 0xff.
inline std::string end_of_prefix(std::string prefix) {
  while (prefix.back() == '\xff') prefix.pop_back();
  prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  return prefix;
}

}  // namespace coppice::detail
