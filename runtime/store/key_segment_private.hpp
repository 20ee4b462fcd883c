// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>
#include <string_view>

/// How any text becomes one of the segments that slashes separate in a key of the store.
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

}  // namespace coppice::detail
