// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/cluster/dial_failures_private.hpp>
#include <coppice/runtime/wire/peer_session_private.hpp>

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

/// The state that a cluster's shell keeps for each link and each peer.
namespace coppice {

struct cluster_shell::connection {
  wire::link_id id;
  wire::link_ptr link;
  wire::frame_reader reader;
  peer* of = nullptr;  ///< the peer whose association knows this link
  bool carries = false;  ///< the session
  peer* relay = nullptr;  ///< the node that relays it
  peer* cut_from = nullptr;  ///< set once data from this peer was discarded
};

struct cluster_shell::peer {
  peer(std::uint32_t i, const cluster_options::entry& e, detail::cluster_log& log,
       std::uint32_t lines_per_second)
      : index(i),
        entry(e),
        violations(log.limit("what node " + e.name + " has sent", lines_per_second)),
        notes(log.limit("node " + e.name, 2 * lines_per_second)),
        losses(log.limit("undeliverable messages for node " + e.name, lines_per_second)) {}

  const std::uint32_t index;  ///< in the list of `liveness`
  const cluster_options::entry& entry;
  wire::counterpart* actors = nullptr;

  // Used by the carrier's thread.
  std::optional<wire::association> machine;
  std::optional<wire::arrivals> arrivals;
  std::optional<wire::incarnation_id> met;  ///< in the last session
  bool tell_config = false;  ///< its configuration differs; waits for a link
  bool config_comes = false;  ///< its configuration is expected, and is compared once
  detail::cluster_log::subject& violations;  ///< log lines about the peer's behaviour
  detail::cluster_log::subject& notes;  ///< about its status
  detail::cluster_log::subject& losses;  ///< and about undeliverable messages to it
  time_point::duration silent{0};  ///< how long this node has run without receiving on the link
  node_incarnation linked{};  ///< the peer incarnation of the last link
  time_point next_clock_question{};
  detail::dial_failures failed_dials;  ///< since the last link
  bool was_relayed = false;  ///< the last link

  const std::shared_ptr<wire::peer_session> session = std::make_shared<wire::peer_session>();

  std::atomic<bool> has_other_protocol{false};
  std::atomic<bool> absent{entry.optional};  ///< see `optional_peers`
  bool was_given_up = false;  ///< its proxies were told that it is absent
  std::atomic<time_point> cut_until{time_point::min()};

  std::mutex guard;  ///< guards the state that other threads read
  detail::peer_view seen{};
  std::string reason;
  std::string relay;  ///< of the link that carries the session
  time_point heard{};
  time_point changed{};  ///< the opinion
};

}  // namespace coppice
