// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/peer_problems_private.hpp>

#include <cstdint>
#include <optional>
#include <vector>

namespace coppice::detail {

/// Decides when a node sends a `mode_update` to one peer: until the peer has acknowledged the
/// current overrides, when the problems change, and periodically while there are any. At most one
/// update is in flight. Pure.
class mode_update_schedule {
 public:
  static constexpr tick refresh_interval = 1'000, retry_delay = 500;

  enum class outcome : std::uint8_t { acknowledged, failed };
  struct update {
    std::uint64_t id;
    bool with_overrides;
  };

  /// The peer is up, and may know nothing.
  void connect() { peer_ = connected_peer{}; }
  void disconnect() { peer_.reset(); }

  /// The update to send now, if any. `version`: see `mode_overrides::version`.
  std::optional<update> next(tick now, std::uint64_t version,
                             const std::vector<shared_problem>& problems);
  /// Ignores an update that was sent before the last `connect`.
  void finish(std::uint64_t id, outcome how, tick now);

 private:
  struct connected_peer {
    std::uint64_t in_flight = 0;  ///< the update's id; zero: there is none
    std::uint64_t sent_version = 0, acknowledged_version = 0;
    std::vector<shared_problem> sent_problems{};
    tick refresh_at = 0, not_before = 0;
  };

  std::optional<connected_peer> peer_;
  std::uint64_t last_id_ = 0;
};

}  // namespace coppice::detail
