// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/base/catalog_announcement_private.hpp>

#include <cstdint>
#include <map>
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

/// Whether a catalog entry holds back the builds that cannot read it. Stored: fields are appended.
struct entry_hold {
  std::uint64_t identity = 0;
  bool is_active = true;  ///< false: it has been released

  bool operator==(const entry_hold&) const = default;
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
  /// Whether the last decision was a hold, and not only a wait for peers.
  bool is_holding() const noexcept { return is_holding_ && !is_open_; }
  /// Takes over what any node has stored, with any build.
  void recall(const entry_hold& stored);
  bool knows_holds() const noexcept { return !held_for_.empty(); }
  /// An operator has accepted that these entries are unreadable, which releases their holds.
  void accept(const std::vector<unreadable_entry>& unreadable);
  /// What the node has to store. Each change is returned until `on_stored` confirms it.
  std::vector<entry_hold> changes() const;
  void on_stored(const entry_hold& change);

 private:
  /// Empty if the entry does not hold the node back.
  std::string cause_of_hold(const unreadable_entry& entry, const std::vector<catalog_peer>& peers);

  std::set<std::uint64_t> held_for_, accepted_;
  /// A process does not store these holds again, which could undo an acceptance.
  std::set<std::uint64_t> ever_held_for_;
  /// For each hold that this process has begun, the peers that seemed able to read the entry.
  std::map<std::uint64_t, std::set<std::string>> presumed_readers_;
  std::map<std::uint64_t, bool> changes_;
  bool is_open_ = false, is_holding_ = false;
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
