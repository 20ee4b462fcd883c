// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/key_segment_private.hpp>

#include <string>
#include <string_view>

/// How group ids and actor keys become keys of the store.
namespace coppice::detail {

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
