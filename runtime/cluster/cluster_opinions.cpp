// SPDX-License-Identifier: BSD-3-Clause
// Executes the failure detector's decisions, and exchanges gossip about other nodes and about
// configurations.
#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/cluster/cluster_peer_private.hpp>
#include <coppice/runtime/config/config.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <utility>

namespace coppice {

using namespace std::chrono_literals;
using weight = cluster_options::weight;
using wire::frame_kind;

void cluster_shell::carry_out(detail::liveness_actions& todo) {
  for (detail::liveness_action& each : todo) {
    if (std::holds_alternative<detail::send_heartbeats>(each)) {
      for (const auto& p : peers_) p->session->control(frame_kind::heartbeat, {});
    } else if (auto* q = std::get_if<detail::send_question>(&each)) {
      gossip g;
      g.question = std::move(q->what);
      send_gossip(*peers_[q->to], g);
    } else if (auto* r = std::get_if<detail::send_answer>(&each)) {
      gossip g;
      g.answer = std::move(r->what);
      send_gossip(*peers_[r->to], g);
    } else if (auto* o = std::get_if<detail::tell_opinion>(&each)) {
      peer& p = *peers_[o->peer];
      const opinion_change& change = o->what;
      wire::link_ptr silent;
      if (change.to == opinion::unreachable && change.incarnation == p.linked)
        silent = p.session->link();
      {
        std::lock_guard lock{p.guard};
        p.seen = {};
        p.seen.what = change.to;
        p.seen.incarnation = change.incarnation;
        p.seen.phi = change.phi;
        p.seen.partly_reachable = change.partly_reachable;
        if (change.from != change.to) p.changed = now();
        p.reason = change.reason;
      }
      if (optional_peers_) {
        optional_peers_->on_opinion(p.index, change.to, now());
        if (change.to == opinion::up) p.absent = false;
      }
      const bool bad = change.to == opinion::suspect || change.to == opinion::unreachable;
      note(p, bad ? weight::warning : weight::info,
           change.to == opinion::left ? "node " + change.reason
                                      : "node " + change.peer + " is " +
                                            std::string{name(change.to)} + ": " + change.reason);
      followers_->publish(
          {change.peer, to_string(change.incarnation), change.from, change.to, change.reason});
      // The peer hangs or the network drops packets, so the connection would never report its end.
      // Treat it as lost: the session limit starts to run, and another connection is attempted.
      if (silent) silent->close("node " + change.peer + " has been silent for too long");
      if (change.to == opinion::unreachable &&
          detail::context_of(detail::core_of(home_)).rules.fail_over_from_silent)
        actors_->give_back(*p.actors, change.reason);
    } else if (auto* d = std::get_if<detail::tell_doubt>(&each)) {
      // A node without peers judges none. A short pause on a busy machine is not worth reporting.
      if (d->doubting) hosts_->starved();
      if (!peers_.empty()) log_.say(d->late < 1s ? weight::debug : weight::warning, d->reason);
    }
  }
}

void cluster_shell::send_gossip(peer& p, const gossip& g) {
  std::vector<std::byte> bytes;
  detail::writer to{bytes};
  detail::encode(to, g);
  if (bytes.size() <= wire::max_frame) p.session->control(frame_kind::gossip, bytes);
}

void cluster_shell::track_optional_peers(time_point at) {
  for (const auto& p : peers_) {
    p->absent = optional_peers_->is_absent(p->index, at);
    p->machine->keep_dialling(!p->absent || protocols_.may_have_conflict(p->index), at);
    carry_out(*p);
    // The only dial may have failed in its handshake, which fails no request.
    const bool is_given_up = p->absent && !p->machine->in_session() && !p->machine->is_connecting();
    if (std::exchange(p->was_given_up, is_given_up) != is_given_up && is_given_up)
      actors_->unreachable(*p->actors, "node " + p->entry.name + " is not running");
  }
  if (!optional_peers_->take_report_due()) return;
  gossip report;
  report.running.emplace();
  for (const detail::peer_index each : optional_peers_->running())
    report.running->push_back(peers_[each]->entry.name);
  for (const auto& p : peers_)
    if (p->machine->link() != wire::no_link) send_gossip(*p, report);
}

void cluster_shell::on_gossip(peer& p, std::span<const std::byte> payload) {
  gossip g;
  detail::reader from{payload, 4 * payload.size() + 16'384};
  if (!detail::decode(from, g)) {
    log_violation(p, std::string{"gossip that cannot be read: "} + from.failure());
    return;
  }
  detail::liveness_actions todo;
  if (g.question) liveness_->asked(p.index, *g.question, now(), todo);
  if (g.answer) liveness_->answered(p.index, *g.answer, now(), todo);
  carry_out(todo);
  on_clock_gossip(p, g);
  on_relay_gossip(p, g);
  if (g.crashes) on_crash_gossip(p, std::move(*g.crashes));
  if (g.running && optional_peers_) {
    std::vector<detail::peer_index> running;
    for (const auto& other : peers_)
      if (std::find(g.running->begin(), g.running->end(), other->entry.name) != g.running->end())
        running.push_back(other->index);
    optional_peers_->on_report(p.index, running);
  }
  if ((g.config.empty() && g.config_bytes == 0) || !std::exchange(p.config_comes, false)) return;
  std::string what;
  for (const std::string& line : difference(options_.canonical, g.config))
    what += (what.empty() ? "" : "; ") + line;
  if (g.config.empty())
    what = "too long to be compared here (" + std::to_string(g.config_bytes) +
           " bytes of what all nodes must agree on); compare its file with that of node " +
           options_.node;
  log_.say(weight::warning, "configuration of node " + p.entry.name + ": " + what);
}

}  // namespace coppice
