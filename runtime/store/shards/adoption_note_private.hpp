// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace coppice::store {

/// The value of `q/<queue>/<partition>/n/<number>`: outbox or reminder rows of one other shard,
/// whose messages the partition has committed. The rows may still exist, and must not be adopted
/// again. Stored: fields are appended.
struct adoption_note {
  std::string prefix{};  ///< of all their keys
  std::vector<std::string> suffixes{};

  static bool is_key(std::string_view key) noexcept {
    if (!key.starts_with("q/")) return false;
    const std::size_t queue_end = key.find('/', 2);
    if (queue_end == std::string_view::npos) return false;
    const std::size_t kind_at = key.find('/', queue_end + 1);
    return kind_at != std::string_view::npos && key.substr(kind_at).starts_with("/n/");
  }
  std::vector<std::string> row_keys() const {
    std::vector<std::string> keys;
    keys.reserve(suffixes.size());
    for (const std::string& suffix : suffixes) keys.push_back(prefix + suffix);
    return keys;
  }
};

}  // namespace coppice::store
