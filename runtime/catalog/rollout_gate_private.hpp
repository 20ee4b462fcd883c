// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/base/catalog_announcement_private.hpp>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

struct unreadable_entry {
  std::string id;
  std::uint64_t identity = 0;
  std::string why{};
};

/// The last build with which a node was held back. Stored: fields are appended.
struct held_build {
  std::uint64_t fingerprint = 0;  ///< see `fingerprint_of`
  std::vector<std::uint64_t> entries{};  ///< the identities of those that only a peer could read
};

/// Decides whether a starting node stays unready, so that a rollout stops there. Once it is open it
/// stays open, or two builds that cannot read each other's data would hold each other back. Pure.
class rollout_gate {
 public:
  /// How long it waits for a peer that can read the data to appear, or to be ready again.
  static constexpr tick peer_wait_ms = 3'000;

  /// For an operator's override, and for a build that has served before.
  void open() noexcept { is_open_ = true; }
  bool is_open() const noexcept { return is_open_; }
  /// Why the node must not be ready now; empty if it may. `is_final`: no scan will find more.
  std::string decide(const std::vector<unreadable_entry>& unreadable, bool is_final,
                     const std::vector<catalog_peer>& peers, tick now);
  /// This build was held back before, on any node.
  void recall(const held_build& stored) {
    held_for_.insert(stored.entries.begin(), stored.entries.end());
  }
  /// For `held_build::entries`. Empty: the build was never held back.
  std::vector<std::uint64_t> held_for() const { return {held_for_.begin(), held_for_.end()}; }

 private:
  /// Empty if the entry does not hold the node back.
  std::string cause_of_hold(const unreadable_entry& entry, const std::vector<catalog_peer>& peers);

  std::set<std::uint64_t> held_for_;
  bool is_open_ = false;
  std::optional<tick> waits_until_;
};

/// The last two builds with which a node has served. Stored: fields are appended.
struct build_history {
  /// The id of each and its `fingerprint_of`, the latest first.
  std::vector<std::pair<std::uint64_t, std::uint64_t>> builds{};

  bool has_fingerprint(std::uint64_t fingerprint) const;
  /// False: nothing has changed.
  bool add(std::uint64_t build, std::uint64_t fingerprint);
};

}  // namespace coppice::detail
