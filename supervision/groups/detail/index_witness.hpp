// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace coppice::detail {

/// The status of an index in the store is *trusted* once a node has checked it, or has heard from a
/// peer that trusts it. Only a full stop therefore causes another check. Thread-safe.
class index_witness {
 public:
  struct view {
    bool is_trusted = false, is_trusted_by_peer = false;
    std::size_t peers = 0;  ///< that have announced themselves
  };

  /// `trusted`: the indexes in the peer's last announcement.
  void hear(const std::string& node, std::vector<std::uint64_t> trusted);
  void lose(const std::string& node);

  view view_of(std::uint64_t index) const;
  void trust(std::uint64_t index);
  std::vector<std::uint64_t> trusted() const;
  /// For a test that simulates the end of the process.
  void forget_trust();

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::vector<std::uint64_t>> peers_;
  std::set<std::uint64_t> trusted_;
};

}  // namespace coppice::detail
