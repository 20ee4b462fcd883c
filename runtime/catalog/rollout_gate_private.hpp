// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/base/catalog_announcement_private.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

struct unreadable_entry {
  std::string id;
  std::uint64_t identity = 0;
  std::string why{};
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

 private:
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
