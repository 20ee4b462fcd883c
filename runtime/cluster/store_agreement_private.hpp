// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace coppice {

/// What a node tells its peers about the cluster's store. Fields may be appended.
struct store_announcement {
  std::string id{};  ///< empty: the node has reached no store
  std::uint64_t since = 0;  ///< when a node first reached that store; microseconds since 1970
  bool established = false;  ///< some node has served from it; otherwise it is only proposed
  bool reachable = false;  ///< the sender uses that store, and it answers

  bool operator==(const store_announcement&) const = default;
};

/// Decides whether this node may use the store that it has reached. Pure.
///
/// A starting node proposes its store to all peers. If one of them announces an established store,
/// that is the cluster's. Otherwise the node establishes its own once every peer has answered or
/// failed to, unless an earlier proposal differs. Nodes pass on the established store even if their
/// own differs, so no rolling restart can change it: only stopping all nodes can. If two were
/// established during a partition, the one that a majority of the nodes uses wins when the
/// partition heals, and otherwise the earlier one.
class store_agreement {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  enum class verdict : std::uint8_t { undecided, admitted, refused };

  explicit store_agreement(std::size_t peers) : peers_(peers) {}

  /// The peer counts towards the size of the cluster only while it announces a store.
  void mark_optional(std::size_t peer) { peers_[peer].optional = true; }

  /// This node has reached the store `id`. An empty `id` is unknown, and agrees with any other;
  /// only then may this be called again.
  void propose(const std::string& id, std::uint64_t wall_time);
  void hear(std::size_t peer, const store_announcement& theirs);
  /// The peer has answered the proposal, or could not be asked.
  void settle(std::size_t peer);
  /// The peer's process is gone or unreachable.
  void lose(std::size_t peer);
  /// Whether this node's store answers. Called periodically.
  void observe(bool reachable, time_point now);

  verdict decision() const noexcept;
  store_announcement announcement() const;
  /// This node has not reached the store for five seconds during which a peer has. An outage of the
  /// store itself is noticed by all nodes within less, so it moves no actor.
  bool is_cut_off() const noexcept { return cut_off_; }

 private:
  struct peer_state {
    store_announcement said{};
    bool settled = false;
    bool optional = false;
  };
  bool has_majority() const;
  void establish_if_possible();

  std::vector<peer_state> peers_;
  std::optional<store_announcement> own_, established_;
  std::optional<time_point> behind_since_;
  bool reachable_ = true, cut_off_ = false;
};

}  // namespace coppice
