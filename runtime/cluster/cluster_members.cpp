// SPDX-License-Identifier: BSD-3-Clause
// Reports cluster membership to actors and operators.
#include <coppice/runtime/cluster/cluster_peer_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice {

void cluster_shell::follow(const ref<member_changed>& who) {
  if (!who || followers_->add(who)) return;
  log_.say(refused_followers_, cluster_options::weight::warning,
           "`cluster::follow` is ignored for " + detail_ref::get(who)->path() + ": the limit of " +
               std::to_string(detail::member_followers::max_followers) +
               " followers is reached; let one actor follow and inform the others",
           now());
}

std::vector<member> cluster_shell::members() const {
  std::vector<member> all;
  for (const auto& e : options_.nodes) {
    member m;
    m.name = e.name;
    m.zone = e.zone;
    m.roles = e.roles;
    m.address = e.address;
    m.http = e.http;
    if (&e == own_) {
      m.self = true;
      m.opinion = opinion::up;
      m.incarnation = to_string(incarnation_);
      m.reason = "it is this node";
      m.since = std::chrono::duration_cast<std::chrono::milliseconds>(now() - born_);
      all.push_back(std::move(m));
      continue;
    }
    const auto p =
        std::find_if(peers_.begin(), peers_.end(), [&](const auto& q) { return &q->entry == &e; });
    std::lock_guard lock{(*p)->guard};
    const peer& x = **p;
    m.opinion = x.seen.what;
    if (x.seen.what != opinion::unknown) {
      m.incarnation = to_string(x.seen.incarnation);
      m.silent_for = std::chrono::duration_cast<std::chrono::milliseconds>(now() - x.heard);
    }
    m.absent = x.absent && x.seen.what != opinion::up && x.seen.what != opinion::suspect;
    m.phi = x.seen.phi;
    m.reason = x.reason;
    m.relay = x.relay;
    m.since =
        std::chrono::duration_cast<std::chrono::milliseconds>(now() - std::max(x.changed, born_));
    const auto buffered = x.session->buffered();
    m.session = buffered.has_value();
    m.buffered_bytes = buffered.value_or(0);
    if (hosts_) hosts_->describe_bypass(x.index, m);
    all.push_back(std::move(m));
  }
  return all;
}

bool cluster_shell::is_connected_to(const cluster_shell& other) const {
  for (const auto& p : peers_) {
    if (p->entry.name != other.options_.node) continue;
    const std::lock_guard lock{p->guard};
    return p->seen.what == opinion::up && p->seen.incarnation == other.incarnation_ &&
           p->session->buffered().has_value();
  }
  return &other == this;
}

traffic cluster_shell::traffic() const {
  const wire::exchange_counts c = actors_->counts();
  coppice::traffic t;
  t.events_sent = c.events_sent;
  t.events_received = c.events_received;
  t.asks_sent = c.asks_sent;
  t.asks_received = c.asks_received;
  t.denied = c.denied;
  t.malformed = c.malformed;
  t.proxies = c.proxies;
  t.pending_asks = c.pending_asks;
  t.sessions_begun = counts_.begun.load(std::memory_order_relaxed);
  t.sessions_ended = counts_.ended.load(std::memory_order_relaxed);
  t.reconnects = counts_.reconnects.load(std::memory_order_relaxed);
  t.refused = counts_.refused.load(std::memory_order_relaxed);
  return t;
}

}  // namespace coppice
