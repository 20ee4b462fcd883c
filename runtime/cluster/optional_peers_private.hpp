// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/liveness.hpp>

#include <chrono>
#include <optional>
#include <vector>

namespace coppice::detail {

/// Decides which peers are *absent*: beyond their range's `min`, and not expected to run. An absent
/// peer is neither dialled nor reported as a problem. Pure.
///
/// A starting node dials every peer once. That dial can fail, for example while a name is not in
/// DNS yet. Nodes therefore tell each other which optional peers they see running, and dial those.
/// Every node keeps dialling the required ones, so all running nodes end up connected.
class optional_peers {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  /// How long a peer that disappeared without leaving counts as lost. After that it is absent,
  /// because an autoscaler may never start it again.
  static constexpr std::chrono::minutes lost_for{15};

  /// `optional`: for each peer.
  explicit optional_peers(const std::vector<bool>& optional);

  void on_opinion(peer_index peer, opinion now_is, time_point now);
  /// A link was established or replaced, so the last report may not have arrived.
  void on_link() noexcept { report_due_ = true; }
  /// Replaces what `by` has reported before.
  void on_report(peer_index by, const std::vector<peer_index>& running);

  bool is_absent(peer_index peer, time_point now) const;
  /// The optional peers that this node is connected to.
  std::vector<peer_index> running() const;
  /// Whether the peers need a new report: `running` or a link has changed. Resets that condition.
  bool take_report_due() noexcept;

 private:
  struct record {
    bool optional = false;
    bool connected = false;
    std::optional<time_point> lost_at{};
    std::vector<peer_index> reported{};
    unsigned witnesses = 0;  ///< peers that report this one as running
  };

  std::vector<record> peers_;
  bool report_due_ = false;
};

}  // namespace coppice::detail
