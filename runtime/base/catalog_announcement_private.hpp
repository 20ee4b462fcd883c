// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace coppice::detail {

/// What a node tells its peers about the store's catalog. Fields may be appended.
struct catalog_announcement {
  enum class phase : std::uint8_t { unknown, scanning, complete };
  phase now = phase::unknown;
  std::vector<std::uint64_t> unreadable{};  ///< the identities of entries
  std::vector<std::uint64_t> trusted_indexes{};  ///< see `index_witness`

  bool operator==(const catalog_announcement&) const = default;
};

struct catalog_peer {
  std::string name;
  std::set<std::string> serves{};  ///< the ids of its groups; none while it is not ready
  catalog_announcement said{};
};

}  // namespace coppice::detail
