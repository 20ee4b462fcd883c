// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/hosting_private.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace coppice::detail {

/// The status and the latest announcement of each peer, and from them where a group's requests can
/// go. Pure. A peer is identified by its position in the constructor's list.
///
/// A *registration* numbers this node's own announcements. It rises when the peers have to learn
/// again of a group that tracks missed messages.
class peer_announcements {
 public:
  using name_test = std::function<bool(const std::string&)>;

  /// A peer may have failed to send some of its messages to this node.
  struct interruption {
    /// Whether the peer has this group. One without a channel forwards none of its events.
    bool runs(const std::string& path) const;
    /// For a channel that the peer runs, and that this node has announced from `registration` on.
    bool has_gap(std::uint64_t registration) const { return registration > known; }

    hosting announced;
    std::uint64_t known = 0;  ///< the registration up to which it has sent without interruption
  };
  /// Two consecutive announcements of a peer. Valid until the next event.
  struct change {
    bool is_any() const { return before != now; }
    bool affects(const std::string& path, bool is_channel) const;
    /// Whether the peer has joined the channel, or reports that it has dropped events.
    bool has_gap(const std::string& path) const;

    hosting before;
    const hosting& now;
    bool has_returned = false;  ///< the same process, after a partition
  };
  /// A peer that takes requests for a group.
  struct route {
    std::uint32_t peer = 0;
    hosted_group group;
    bool is_degraded = false;
  };
  struct served_ids {
    /// `path` is that of a group, whose id is its last segment.
    void add(const std::string& path, bool is_queue);

    std::set<std::string> queues, groups;
  };

  explicit peer_announcements(const std::vector<std::string>& names);

  static bool is_reachable(opinion x) noexcept { return x == opinion::up || x == opinion::suspect; }
  static std::string id_in(const std::string& path) { return path.substr(path.rfind('/') + 1); }

  /// An unreachable peer's announcement is forgotten.
  std::optional<interruption> on_status(std::size_t from, opinion now, std::string incarnation);
  change on_announcement(std::size_t from, hosting now);
  /// The peer has updated its groups with this node's announcement of `registration`. `session`
  /// rises with each session.
  std::optional<interruption> on_reply(std::size_t from, std::uint64_t registration,
                                       std::uint32_t session, const hosting_heard& reply);
  void on_bypass(std::size_t of, bypass_level level, bool is_responding) {
    peers_[of].bypass = level;
    peers_[of].is_responding = is_responding;
  }
  void on_lost_reply(std::size_t from) { peers_[from].has_lost_reply = true; }
  /// The peer has an announcement of this node's drain, which was sent at that `drain_step`.
  void on_drain_known(std::size_t from, std::uint64_t step) {
    peers_[from].knows_drain |= step == drain_step_;
  }
  /// A drain of this node begins or ends.
  void reset_drain();
  std::uint64_t drain_step() const noexcept { return drain_step_; }

  std::size_t size() const noexcept { return peers_.size(); }
  std::optional<std::size_t> find(const std::string& name) const;
  const std::string& incarnation(std::size_t of) const { return peers_[of].incarnation; }
  bool is_up(std::size_t which) const { return peers_[which].status == opinion::up; }
  bool has_announced(std::size_t which) const { return !peers_[which].said.node.empty(); }
  /// Whether it is suspect, or unreachable without having refused a connection.
  bool is_silent(std::size_t which) const { return peers_[which].is_silent; }
  bool has_silent_peer() const;
  bool has_peer_that_shares_keys() const;
  /// Whether all peers that may send to this node know of its drain.
  bool is_drain_known() const;
  /// Whether each reachable peer has confirmed `registration`, and has announced its own groups.
  bool has_met_peers(std::uint64_t registration, const name_test& is_unreachable) const;
  /// Whether each reachable peer has announced its groups, or has replied that it has none.
  bool knows_all_groups(const name_test& is_unreachable) const;

  /// `avoids`: the lowest level of a bypass that applies to the group.
  std::vector<group_view::place> places_of(const std::string& path,
                                           std::optional<bypass_level> avoids = {}) const;
  /// `needs_ready` is false for a plain singleton. That keeps its lease on a node that is not
  /// ready, so requests must go there.
  std::vector<route> routes_to(const std::string& path, bool needs_ready) const;
  /// The peers that run or call the group.
  std::vector<placement_member> members_of(const std::string& path) const;
  std::uint32_t stalled_shards(std::size_t of) const { return peers_[of].said.stalled_shards; }
  /// The number of peers that have the group, but are drained.
  std::uint32_t drained(const std::string& path) const;
  /// The peers that get a channel's events. Drained and unready ones do too.
  std::vector<std::size_t> channel_peers(const std::string& path) const;
  /// Sets only `is_announced` and `kind`.
  group_finding find_group(const std::string& path) const;
  /// Of the peers that get requests for a group whose path `is_local`.
  std::set<std::uint64_t> peer_builds(const name_test& is_local) const;
  served_ids served() const;
  std::vector<catalog_peer> catalogs() const;

 private:
  /// While this stays the same, a peer has sent to this node's groups without interruption.
  struct confirmation {
    std::uint64_t registration;
    std::uint32_t session;

    bool operator==(const confirmation&) const = default;
  };
  struct peer {
    std::string name;
    opinion status = opinion::unknown;
    std::string incarnation{};
    hosting said{};  ///< without a node's name until the first announcement
    hosting before_loss{};  ///< by that incarnation, until it announces itself again
    std::optional<confirmation> confirmed{};  ///< by its last reply to an announcement
    bool announces = false;  ///< by the same reply
    bool has_lost_reply = false;  ///< a later one, which may have had `was_unknown`
    bool knows_drain = false;
    bool is_silent = false;
    bypass_level bypass = bypass_level::none;  ///< by this node's own probes
    bool is_responding = false;  ///< likewise

    bypass_level effective_bypass() const {
      return said.bypasses_self ? bypass_level::durable : bypass;
    }
  };

  std::vector<peer> peers_;
  std::uint64_t drain_step_ = 0;
};

}  // namespace coppice::detail
