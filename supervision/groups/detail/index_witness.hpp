// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace coppice::detail {

/// Releases before 0.4 write records without leaving a write mark. So the status of an index in
/// the store is *trusted* only while some node has watched for them without interruption, and
/// nodes pass that trust on, or after the store has ruled such writes out. Thread-safe.
class index_witness {
 public:
  /// A peer's last announcement.
  struct peer {
    std::set<std::string> unmarked_groups{};  ///< that it hosts with an earlier release
    bool is_earlier_release = false, is_leaving = false;
    std::vector<std::uint64_t> trusted{};
  };
  struct view {
    std::string earlier_node{};  ///< may write the group's records now; empty: none does
    std::uint64_t sightings = 0;  ///< rises when such a node comes or goes
    bool is_trusted = false, is_trusted_by_peer = false;
    std::size_t peers = 0;  ///< that have announced themselves
  };

  void hear(const std::string& node, peer now);
  /// A node that was not leaving may only be cut off, and still write.
  void lose(const std::string& node);

  view view_of(const std::string& group, std::uint64_t index) const;
  /// The store reflects all `sightings`.
  void trust(const std::string& group, std::uint64_t index, std::uint64_t sightings);
  std::vector<std::uint64_t> trusted() const;
  /// For a test that simulates the end of the process.
  void forget_trust();

  /// See `store_config::early_releases_retired`.
  std::atomic<bool> is_0_3_retired{false};

 private:
  void replace(peer& known, peer now);

  mutable std::mutex mutex_;
  std::map<std::string, peer> peers_;
  std::map<std::string, std::uint64_t> sightings_;  ///< by group
  std::map<std::uint64_t, std::string> trusted_;  ///< the group of each index
};

}  // namespace coppice::detail
