// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/clock_rules_private.hpp>
#include <coppice/runtime/cluster/cluster.hpp>
#include <coppice/runtime/cluster/cluster_log_private.hpp>
#include <coppice/runtime/cluster/directory.hpp>
#include <coppice/runtime/cluster/group_hosts_private.hpp>
#include <coppice/runtime/cluster/liveness.hpp>
#include <coppice/runtime/cluster/member_followers_private.hpp>
#include <coppice/runtime/cluster/mode_sync_private.hpp>
#include <coppice/runtime/cluster/optional_peers_private.hpp>
#include <coppice/runtime/cluster/permissions.hpp>
#include <coppice/runtime/cluster/protocol_conflicts_private.hpp>
#include <coppice/runtime/cluster/relay_rules_private.hpp>
#include <coppice/runtime/crash/crash_registry_private.hpp>
#include <coppice/runtime/wire/association.hpp>
#include <coppice/runtime/wire/exchange.hpp>
#include <coppice/runtime/wire/link.hpp>
#include <coppice/runtime/wire/time_planner_private.hpp>

#include <atomic>
#include <condition_variable>
#include <map>
#include <mutex>
#include <optional>
#include <random>
#include <unordered_map>

/// The composition of a node's part in a cluster: links, associations, sessions, liveness and the
/// exchange of its actors. What thinks is in those; this carries out.
namespace coppice {

namespace detail {
class clock_monitor;
}

struct cluster_options {
  struct entry {
    std::string name, zone;
    std::vector<std::string> roles;
    std::string address, http;
    bool optional = false;  ///< see `node_config::is_optional`
  };

  std::string cluster = "local";
  std::string node;
  std::vector<entry> nodes{};  ///< all of them, this one too
  std::uint64_t digest = 0;    ///< of what all must agree on, which is
  std::string canonical{};     ///< this
  wire::limits limits{};
  liveness_options liveness{};
  std::vector<permission> allow{};
  std::vector<std::string> bulk{};  ///< patterns of the paths that the bulk lane leads to
  using weight = detail::log_weight;
  /// Called from any thread.
  detail::cluster_log::sink log{};
  /// Of those that an unauthenticated peer, or a known one, can cause as often as it likes.
  std::uint32_t lines_per_second = 5;
  /// Time and chance; null: a clock that goes on while the machine is suspended, and the system's
  /// randomness.
  std::function<std::chrono::steady_clock::time_point()> now{};
  std::function<std::uint64_t()> random{};
  /// The clock of the carrier's timers; null: `now`, and if that is null too the steady clock.
  std::function<std::chrono::steady_clock::time_point()> timers{};
  /// Whether this node can do its work; else groups elsewhere ask others first. Null: it can.
  /// Called from any thread.
  std::function<bool()> ready{};
  /// Must outlive the cluster. Null: the nodes do not compare their stores.
  local_store* store = nullptr;
  /// The mode overrides from before the node's restart.
  std::vector<detail::mode_override> saved_mode_overrides{};
  /// Gets all mode overrides after each change, on any thread. It must not block.
  std::function<void(const std::vector<detail::mode_override>&)> save_mode_overrides{};
  std::uint64_t build = 0;  ///< see `build_id`
  std::uint32_t protocol = detail::protocol_version;
  bool uses_relays = true;  ///< see `simulated_network::has_relays`
};

/// What the log and `coppice status` say about a relayed link.
std::string relay_problem(const std::string& node, const std::string& peer,
                          const std::string& relay);

/// What rides in gossip frames. Fields may be appended.
struct gossip {
  std::optional<detail::liveness_question> question{};
  std::optional<detail::liveness_answer> answer{};
  std::string config{};  ///< the sender's, when the digests differ; empty if it is too long
  std::uint64_t config_bytes = 0;  ///< how long it is
  /// The optional nodes that the sender is connected to; see `optional_peers`.
  std::optional<std::vector<std::string>> running{};
  std::optional<detail::clock_question> clock_question{};
  std::optional<detail::clock_answer> clock_answer{};
  std::optional<detail::crash_gossip> crashes{};
  std::optional<detail::relay_request> relay_request{};
  std::optional<detail::relay_offer> relay_offer{};
};

class cluster_shell final : public wire::link_events, public wire::time_planner {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  cluster_shell(system& home, cluster_options options, std::unique_ptr<wire::carrier> carrier);
  ~cluster_shell() override;

  result<void> start();
  /// Says goodbye to all. What was sent and not confirmed by then is given up.
  void stop(std::chrono::milliseconds deadline);
  /// The first half of `stop`, for those who may not wait: the goodbyes begin. `stop` follows when
  /// all is said, or when the caller's deadline is over.
  void leave(std::chrono::milliseconds deadline);
  bool has_left() const;

  const cluster_options& options() const noexcept { return options_; }
  const cluster_options::entry& own() const noexcept { return *own_; }
  tree_directory& directory() noexcept { return directory_; }
  wire::exchange& actors() noexcept { return *actors_; }
  group_hosts& hosts() noexcept { return *hosts_; }
  detail::mode_sync& modes() noexcept { return *modes_; }
  detail::crash_registry& crashes() noexcept { return *crashes_; }
  /// Sends the peers what they lack of `crashes()`. Any thread.
  void share_crashes();
  /// Whether all connected peers have the report of this process's own crash. Any thread.
  bool is_own_death_known();
  system& home() noexcept { return home_; }
  const node_incarnation& incarnation() const noexcept { return incarnation_; }
  std::string listens_at() const { return carrier_ ? carrier_->listens_at() : std::string{}; }
  std::vector<member> members() const;
  /// Whether it has a session with the node, and regards this incarnation of it as up.
  bool is_connected_to(const cluster_shell& other) const;
  coppice::traffic traffic() const;
  void follow(const ref<member_changed>& who);
  /// Fault injection: discards everything from the peer for `time`, as if the network dropped it.
  /// Zero ends that. Returns false if there is no such peer. Any thread.
  bool cut_from(std::string_view node, std::chrono::milliseconds time);
  /// The peers whose data is being discarded. Any thread.
  std::vector<std::string> cut_peers() const;
  /// A sentence for each peer that speaks another protocol, by its name. Any thread.
  std::map<std::string, std::string> protocol_problems() const;

  void on_open(const wire::link_ptr& opened) override;
  void on_bytes(wire::link& from, std::span<const std::byte> bytes) override;
  void on_writable(wire::link& to) override;
  void on_closed(wire::link& closed, bool refused, std::string_view why) override;
  void on_dial_failed(std::string_view peer, bool refused, std::string_view why) override;
  void on_relayed_dial_failed(std::string_view peer, std::string_view relay,
                              std::string_view why) override;
  std::optional<wire::relay_target> on_ticket(const wire::relay_ticket& ticket) override;
  void on_time() override;
  void on_refused(std::string_view address, std::string_view why) override;
  void on_report(std::string_view what) override;
  time_point::duration time_until_due() override;

 private:
  struct peer;
  struct connection;

  time_point now() const;
  void wake_at(time_point when);
  peer* find(std::string_view name) noexcept;
  void carry_out(peer& p);
  void carry_out(peer& p, wire::association_action& a);
  void carry_out(detail::liveness_actions& todo);
  /// The link carries the session from now on, unless the peer claims what was never sent.
  void attach(peer& p, const wire::association_action& a, const wire::association_action* ready);
  /// Actors are told what was not confirmed, and that the peer is away.
  void end_session(peer& p, const wire::association_action& a);
  bool on_frame(connection& c, wire::frame_kind kind, std::span<const std::byte> payload);
  /// Of a link that nobody is known of yet: finds the peer's association for it.
  bool on_hello(connection& c, std::span<const std::byte> payload);
  /// Questions and answers about third nodes, and the configuration of one whose file differs.
  void on_gossip(peer& p, std::span<const std::byte> payload);
  void send_gossip(peer& p, const gossip& g);
  /// Asks the peer for its wall clock, if that is due.
  void ask_for_clock(peer& p, time_point at);
  void on_clock_gossip(peer& p, const gossip& g);
  void open_crash_registry();
  void share_crashes(peer& p);
  void on_crash_gossip(peer& p, detail::crash_gossip news);
  detail::relay_rules::peer_state relay_state(peer& p) const;
  void ask_for_relays(time_point at);
  void on_relay_gossip(peer& from, const gossip& g);
  /// This node's dial through a relay has succeeded.
  void on_relayed_link(peer& p, connection& c, time_point at);
  /// Publishes the relay of the link that has been attached; empty: the link is direct.
  void set_relay(peer& p, const std::string& relay);
  void on_other_protocol(peer& p);
  void publish_protocols(peer& p);
  std::string conflict_with(const peer& p) const;
  /// Dials the optional peers that are expected to run, and reports those that do.
  void track_optional_peers(time_point at);
  /// Whether the link is cut. Once it has lost data, it stays so until it is closed.
  bool discards(connection& c, peer* from, time_point at);
  void close_links_of_ended_cuts(time_point at);
  /// By time or by bytes, whichever comes first.
  void acknowledge_if_due(peer& p, time_point at);
  void log_violation(std::string_view address, std::string_view what);
  void log_violation(peer& by, std::string_view what);
  void note(peer& about, cluster_options::weight w, const std::string& text);
  void part(time_point at);
  void give_up_the_overrun(time_point at);
  void give_up_the_silent(time_point::duration ran, time_point at);
  /// When `on_time` has to be called next.
  void plan(time_point at);
  time_point next_deadline(time_point at_latest) const;

  system& home_;
  cluster_options options_;
  std::unique_ptr<wire::carrier> carrier_;
  const cluster_options::entry* own_ = nullptr;
  node_incarnation incarnation_;
  time_point born_{};
  tree_directory directory_;
  permissions permissions_;
  detail::clock_monitor& clocks_;
  std::shared_ptr<detail::crash_registry> crashes_;
  std::optional<wire::exchange> actors_;
  std::optional<group_hosts> hosts_;
  std::optional<detail::mode_sync> modes_;

  // Of the carrier's thread.
  std::vector<std::unique_ptr<peer>> peers_;
  std::unordered_map<wire::link_id, std::unique_ptr<connection>> connections_;
  wire::link_id last_link_ = 0;
  std::optional<wire::reception> reception_;
  std::optional<detail::liveness> liveness_;
  std::optional<detail::optional_peers> optional_peers_;  ///< if the cluster has optional nodes
  detail::protocol_conflicts protocols_;
  detail::relay_rules relays_{options_.liveness, options_.limits, options_.nodes.size()};
  bool has_cut_links_ = false;
  time_point actors_time_{};
  bool parting_ = false;
  detail::cluster_log log_;
  detail::cluster_log::subject& unauthenticated_;

  // Of any thread.
  std::optional<detail::member_followers> followers_;
  detail::cluster_log::subject& refused_followers_ = log_.limit("refused followers", 1);

  mutable std::mutex guard_;  ///< of what follows
  std::condition_variable changed_;
  std::optional<time_point> part_by_;
  bool started_ = false, parted_ = false, stopped_ = false;

  struct {
    std::atomic<std::uint64_t> begun{0}, ended{0}, reconnects{0}, refused{0};
  } counts_;
};

struct cluster::implementation {
  implementation(system& home, cluster_options options, std::unique_ptr<wire::carrier> carrier)
      : shell(home, std::move(options), std::move(carrier)) {}
  cluster_shell shell;
  detail::group_clients clients;
};

/// Makes clusters: the node does, and tests.
class cluster_shell_access {
 public:
  static std::unique_ptr<cluster> make(system& home, cluster_options options,
                                       std::unique_ptr<wire::carrier> carrier);
  static cluster_shell& of(cluster& c) noexcept;
  static detail::group_clients& clients_of(cluster& c) noexcept { return c.impl_->clients; }
};

}  // namespace coppice
