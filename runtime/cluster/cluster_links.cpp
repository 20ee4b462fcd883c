// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/cluster_peer_private.hpp>

#include <algorithm>
#include <utility>

/// Connections and sessions: handles incoming data and executes the associations' commands.
namespace coppice {

using weight = cluster_options::weight;
using wire::association_action;
using wire::frame_kind;

namespace {

/// A gossip message fits into one frame.
constexpr std::size_t longest_config = std::size_t{24} * 1'024;

node_incarnation from_wire(const wire::incarnation_id& x) { return {x.high, x.low}; }

}  // namespace

// ---- links ------------------------------------------------------------------------------------

void cluster_shell::on_open(const wire::link_ptr& opened) {
  const time_point at = now();
  const wire::link_info& info = opened->info();
  const wire::link_id id = ++last_link_;
  auto& c = connections_[id];
  c.reset(new connection{id, opened, wire::frame_reader{info.outgoing}});
  opened->owner = c.get();
  if (!info.outgoing) {
    if (auto crowded = reception_->opened(id, info.certificate_name, at)) {
      const auto old = connections_.find(crowded->link);
      counts_.refused.fetch_add(1, std::memory_order_relaxed);
      if (old != connections_.end()) {
        log_violation(old->second->link->info().address, crowded->why);
        old->second->link->close(crowded->why);
      }
    }
    plan(at);
    return;
  }
  peer* p = find(info.dialled);
  if (!p) {
    opened->close("the connection was not requested");
    return;
  }
  if (info.relay.empty()) {
    c->of = p;
    p->machine->link_opened(id, true, info.certificate_name, at);
  } else {
    on_relayed_link(*p, *c, at);
  }
  carry_out(*p);
  plan(at);
}

void cluster_shell::on_bytes(wire::link& from, std::span<const std::byte> bytes) {
  auto* c = static_cast<connection*>(from.owner);
  if (!c) return;
  const time_point at = now();
  if (discards(*c, c->of, at)) return;
  const bool goes_on = c->reader.feed(
      bytes, [&](frame_kind kind, std::span<const std::byte> x) { return on_frame(*c, kind, x); });
  if (c->carries && c->of) {
    peer& p = *c->of;
    detail::liveness_actions todo;
    liveness_->heard(p.index, at, todo);
    p.silent = {};
    p.session->on_received(bytes.size(), c->reader.is_partway());
    {
      std::lock_guard lock{p.guard};
      p.heard = at;
    }
    carry_out(todo);
    acknowledge_if_due(p, at);
  }
  if (goes_on || !c->reader.failure()) return;
  const std::string why = c->reader.failure();
  if (c->carries && c->of) {
    peer& p = *c->of;
    log_violation(p, why);
    p.machine->end(wire::session_end::violation, why, at);
    carry_out(p);
    return;
  }
  log_violation(from.info().address + (c->of ? ", as node " + c->of->entry.name : ""), why);
  counts_.refused.fetch_add(1, std::memory_order_relaxed);
  from.close(why);
}

/// False: stop reading from that link.
bool cluster_shell::on_frame(connection& c, frame_kind kind, std::span<const std::byte> payload) {
  if (kind == frame_kind::user || kind == frame_kind::bulk) {
    const bool bulk = kind == frame_kind::bulk;
    actors_->message(*c.of->actors, bulk ? wire::lane::bulk : wire::lane::user, payload);
    return c.carries;
  }
  if (!c.of) return on_hello(c, payload);
  peer& p = *c.of;
  const time_point at = now();
  switch (kind) {
    case frame_kind::ack: {
      const auto counts = wire::read_ack(payload);
      using acknowledgement = wire::peer_session::acknowledgement;
      const auto how = counts ? p.session->acknowledged(*counts) : acknowledgement::invalid;
      if (how == acknowledgement::invalid) {
        log_violation(p, "it acknowledges what was never sent");
        p.machine->end(wire::session_end::violation, "it acknowledges what was never sent", at);
        carry_out(p);
      } else if (how == acknowledgement::room_again) {
        actors_->drained(*p.actors);
      }
      break;
    }
    case frame_kind::heartbeat: break;
    case frame_kind::gossip: on_gossip(p, payload); break;
    default:
      p.machine->frame(c.id, kind, payload, at);
      carry_out(p);
      break;
  }
  return c.of != nullptr;
}

bool cluster_shell::on_hello(connection& c, std::span<const std::byte> payload) {
  const time_point at = now();
  const auto verdict = reception_->said_hello(c.id, payload);
  if (verdict.peer.empty()) {
    log_violation(c.link->info().address, verdict.why);
    counts_.refused.fetch_add(1, std::memory_order_relaxed);
    const std::span<const std::byte> answer{verdict.answer};
    c.link->write({&answer, 1});
    c.link->close(verdict.why);
    if (peer* other = find(verdict.has_other_protocol)) on_other_protocol(*other);
    return false;
  }
  peer* p = find(verdict.peer);
  c.relay = find(verdict.relay);
  if (discards(c, p, at)) return false;
  c.of = p;
  p->machine->link_opened(c.id, false, verdict.certificate_name, at);
  p->machine->frame(c.id, frame_kind::hello, payload, at);
  carry_out(*p);
  plan(at);
  return c.of != nullptr;
}

void cluster_shell::on_writable(wire::link& to) {
  auto* c = static_cast<connection*>(to.owner);
  if (c && c->of && c->carries) c->of->session->writable(to);
}

void cluster_shell::on_closed(wire::link& closed, bool refused, std::string_view why) {
  auto* c = static_cast<connection*>(closed.owner);
  if (!c) return;
  const time_point at = now();
  closed.owner = nullptr;
  reception_->closed(c->id);
  peer* p = c->of;
  const wire::link_id id = c->id;
  if (p) {
    p->machine->link_closed(id, refused, why, at);
    carry_out(*p);
  }
  connections_.erase(id);
  plan(at);
}

void cluster_shell::on_dial_failed(std::string_view name, bool refused, std::string_view why) {
  peer* p = find(name);
  if (!p) return;
  const time_point at = now();
  p->machine->dial_failed(refused, why, at);
  carry_out(*p);
  if (!p->machine->in_session()) {
    if (refused) protocols_.on_stopped(p->index);
    else protocols_.on_silence(p->index, p->entry.optional);
    publish_protocols(*p);
    const std::string text = "node " + p->entry.name + " at " + p->entry.address +
                             " cannot be reached: " + std::string{why};
    if (!p->absent && !p->machine->is_stopping() && p->failed_dials.add(refused, why, at))
      note(*p, weight::warning, text);
    actors_->unreachable(*p->actors, text);
    if (refused) {
      detail::liveness_actions todo;
      liveness_->refused(p->index, at, todo);
      carry_out(todo);
    }
  }
  plan(at);
}

void cluster_shell::on_refused(std::string_view address, std::string_view why) {
  counts_.refused.fetch_add(1, std::memory_order_relaxed);
  log_violation(address, why);
}

void cluster_shell::on_report(std::string_view what) {
  log_.say(weight::warning, std::string{what});
}

void cluster_shell::acknowledge_if_due(peer& p, time_point at) {
  if (!p.arrivals || !p.arrivals->ack_due(at) || !p.session->link()) return;
  p.session->control(frame_kind::ack, wire::write_ack(p.arrivals->ack(at)));
}

// ---- commands of the association --------------------------------------------------------------

void cluster_shell::carry_out(peer& p) {
  bool any = false;
  for (auto todo = p.machine->take_actions(); !todo.empty(); todo = p.machine->take_actions()) {
    any = true;
    for (std::size_t i = 0; i < todo.size(); ++i) {
      if (todo[i].what != association_action::kind::attach) {
        carry_out(p, todo[i]);
        continue;
      }
      // `ready` opens the link at the other end, so no worker may write before it.
      const bool more = i + 1 < todo.size() && todo[i + 1].by_session;
      attach(p, todo[i], more ? &todo[i + 1] : nullptr);
      if (more) ++i;
    }
  }
  if (!any) return;
  p.session->flush();
  share_crashes(p);
  if (!p.tell_config || !p.machine->link()) return;
  p.tell_config = false;
  gossip g;
  g.config_bytes = options_.canonical.size();
  if (g.config_bytes <= longest_config) g.config = options_.canonical;
  send_gossip(p, g);
}

void cluster_shell::carry_out(peer& p, association_action& a) {
  using kind = association_action::kind;
  const auto known = connections_.find(a.link);
  connection* c = known == connections_.end() ? nullptr : known->second.get();
  switch (a.what) {
    case kind::dial: carrier_->dial(p.entry.name, p.entry.address); break;
    case kind::send:
      if (a.by_session) {
        // Otherwise the peer would count its latest messages as dead letters.
        if (a.frame == frame_kind::goodbye && p.arrivals)
          p.session->control(frame_kind::ack, wire::write_ack(p.arrivals->ack(now())));
        p.session->control(a.frame, a.payload());
      } else if (c) {
        const std::span<const std::byte> bytes{a.bytes};
        if (c->link->write({&bytes, 1}) < bytes.size())
          c->link->close("the connection accepts no data");
      }
      break;
    case kind::close:
      if (!c) break;
      c->of = nullptr;
      c->carries = false;
      c->link->close(a.text);
      break;
    case kind::session_began: {
      counts_.begun.fetch_add(1, std::memory_order_relaxed);
      wire::limits bounds = options_.limits;
      if (a.peer.message_bytes)
        bounds.message_bytes = std::min<std::size_t>(bounds.message_bytes, a.peer.message_bytes);
      p.arrivals.emplace(options_.limits);
      const bool reborn = p.met && *p.met != a.peer.incarnation;
      p.met = a.peer.incarnation;
      protocols_.on_session(p.index, a.peer.is_established);
      publish_protocols(p);
      crashes_->on_session(p.index);
      actors_->began(*p.actors, p.session->begin(bounds), reborn);
      break;
    }
    case kind::attach: attach(p, a, nullptr); break;
    case kind::detach: {
      if (c) c->carries = false;
      p.session->detach();
      const std::lock_guard lock{p.guard};
      p.relay.clear();
      break;
    }
    case kind::session_ended: end_session(p, a); break;
    case kind::digest_differs:
      note(p, weight::warning,
           "node " + p.entry.name + " runs with another configuration than node " + options_.node +
               ": give all nodes the same file");
      p.tell_config = p.config_comes = true;
      break;
    case kind::other_protocol: on_other_protocol(p); break;
    case kind::note: note(p, weight::warning, a.text); break;
  }
}

void cluster_shell::attach(peer& p, const association_action& a, const association_action* ready) {
  const auto c = connections_.find(a.link);
  const time_point at = now();
  if (c == connections_.end() || !p.session->attach(c->second->link, a.by_peer, ready)) {
    p.machine->end(wire::session_end::violation, "it claims to have received what was never sent",
                   at);
    return;  // the loop executes the resulting commands
  }
  {
    std::lock_guard lock{p.guard};
    p.heard = at;
  }
  p.linked = from_wire(a.peer.incarnation);
  c->second->carries = true;
  p.silent = {};
  p.next_clock_question = at;
  p.failed_dials = {};
  c->second->reader.open(*p.arrivals, a.told);
  if (a.resumed) counts_.reconnects.fetch_add(1, std::memory_order_relaxed);
  if (optional_peers_) optional_peers_->on_link();
  detail::liveness_actions todo;
  liveness_->connected(p.index, from_wire(a.peer.incarnation), at, todo);
  carry_out(todo);
  set_relay(p, a.peer.relay);
}

void cluster_shell::end_session(peer& p, const association_action& a) {
  using wire::session_end;
  counts_.ended.fetch_add(1, std::memory_order_relaxed);
  const std::shared_ptr<wire::session> last = p.session->end();
  note(p, weight::info,
       "the session with node " + p.entry.name + " has ended (" + std::string{name(a.reason)} +
           "): " + a.text);
  std::uint64_t lost = 0;
  if (last)
    last->each_unacknowledged([&](wire::lane, std::span<const std::byte> message) {
      ++lost;
      actors_->unconfirmed(*p.actors, message);
    });
  actors_->ended(*p.actors, a.text, a.reason == session_end::peer_restarted);
  detail::liveness_actions todo;
  switch (a.reason) {
    case session_end::refused: liveness_->refused(p.index, now(), todo); [[fallthrough]];
    case session_end::unreachable:
    case session_end::violation: actors_->unreachable(*p.actors, a.text); break;
    case session_end::peer_stopped:
      liveness_->left(p.index, now(), todo);
      actors_->unreachable(*p.actors, a.text);
      break;
    default: break;
  }
  carry_out(todo);
}

}  // namespace coppice
