// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/cluster/cluster_peer_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <ctime>
#include <utility>

namespace coppice {

using namespace std::chrono_literals;
using weight = cluster_options::weight;

namespace {

constexpr auto actors_period = 100ms;

std::uint64_t chance() {
  static thread_local const auto device = std::make_unique<std::random_device>();  // 5 KB
  return std::uint64_t{(*device)()} << 32 | (*device)();
}

/// The steady clock stands still while the machine is suspended, and the node would not know that
/// it has heard nobody meanwhile.
cluster_shell::time_point since_boot() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return cluster_shell::time_point{std::chrono::seconds{now.tv_sec} +
                                   std::chrono::nanoseconds{now.tv_nsec}};
}

}  // namespace

// ---- life -------------------------------------------------------------------------------------

cluster_shell::cluster_shell(system& home, cluster_options options,
                             std::unique_ptr<wire::carrier> carrier)
    : home_(home),
      options_(std::move(options)),
      carrier_(std::move(carrier)),
      directory_(home),
      permissions_(options_.allow),
      clocks_(detail::clock_monitor::start(home)),
      log_(options_.node, options_.log),
      unauthenticated_(log_.limit("connections that were refused", options_.lines_per_second)) {
  if (!options_.timers)
    options_.timers = options_.now ? options_.now : [] { return std::chrono::steady_clock::now(); };
  if (!options_.now) options_.now = &since_boot;
  born_ = now();
  if (!options_.random) options_.random = &chance;
  if (options_.nodes.empty()) options_.nodes.push_back({options_.node, {}, {}, {}, {}});
  incarnation_ = {options_.random(), options_.random() | 1};

  wire::identity me;
  me.cluster = options_.cluster;
  me.node = options_.node;
  me.incarnation = {incarnation_.high, incarnation_.low};
  me.digest = options_.digest;
  me.protocol = options_.protocol;

  wire::exchange_options exchange;
  exchange.node = options_.node;
  exchange.limits = options_.limits;
  exchange.allowed = [this](std::string_view who, std::string_view path, std::string_view event) {
    const peer* p = find(who);
    return p && permissions_.allow(p->entry.roles, path, event);
  };
  if (!options_.bulk.empty())
    exchange.bulk = [this](std::string_view path) {
      return std::any_of(options_.bulk.begin(), options_.bulk.end(),
                         [&](const std::string& p) { return detail::path_matches(p, path); });
    };
  exchange.offended = [this](std::string_view who, std::string_view what) {
    if (peer* p = find(who)) log_violation(*p, what);
  };
  exchange.lost = [this](std::string_view who, std::string_view what) {
    if (peer* p = find(who))
      log_.say(p->losses, weight::warning, "node " + options_.node + ": " + std::string{what},
               now());
  };
  std::vector<std::string> names;
  for (const auto& e : options_.nodes) {
    if (e.name == options_.node) {
      own_ = &e;
      continue;
    }
    peers_.push_back(std::make_unique<peer>(static_cast<std::uint32_t>(peers_.size()), e, log_,
                                            options_.lines_per_second));
    exchange.peers.push_back(e.name);
    names.push_back(e.name);
  }
  detail::require(own_, "the node is not a member of its cluster");
  protocols_ = detail::protocol_conflicts{peers_.size()};
  open_crash_registry();
  actors_.emplace(home, directory_, std::move(exchange));
  for (const auto& p : peers_) {
    p->actors = actors_->peer(p->entry.name);
    const auto arrived = [q = p.get()] {
      return q->arrivals ? q->arrivals->counts() : wire::received{};
    };
    p->machine.emplace(me, p->entry.name, options_.limits,
                       wire::association::ports{options_.random, arrived,
                                                [this] { return protocols_.is_established(); }});
  }
  names.push_back(options_.node);
  reception_.emplace(me, names, options_.limits);
  names.pop_back();
  clocks_.join(options_.node, names);
  liveness_.emplace(options_.liveness, options_.node, incarnation_, names, now());
  if (std::any_of(options_.nodes.begin(), options_.nodes.end(),
                  [](const auto& e) { return e.optional; })) {
    std::vector<bool> optional;
    for (const auto& p : peers_) {
      optional.push_back(p->entry.optional);
      p->machine->keep_dialling(!p->entry.optional, born_);
    }
    optional_peers_.emplace(optional);
  }
  detail::node_context& context = detail::context_of(detail::core_of(home));
  if (carrier_) context.roles = own_->roles;
  context.nodes = options_.nodes.size();
  context.node = options_.node;
  followers_.emplace(members(), carrier_ != nullptr);
  std::vector<std::shared_ptr<wire::peer_session>> sessions;
  sessions.reserve(peers_.size());
  for (const auto& p : peers_) sessions.push_back(p->session);
  hosts_.emplace(home, options_, *actors_, std::move(sessions));
  if (options_.nodes.size() > 1) follow(hosts_->follower());
  modes_.emplace(home, options_, *actors_);
  follow(modes_->follower());
}

cluster_shell::~cluster_shell() { stop(0ms); }

result<void> cluster_shell::start() {
  if (!carrier_) return {};
  if (auto listening = carrier_->start(own_->address, *this); !listening) return listening;
  {
    std::lock_guard lock{guard_};
    started_ = true;
  }
  wake_at(now());  // the dials begin there, on the carrier's thread
  return {};
}

void cluster_shell::leave(std::chrono::milliseconds deadline) {
  std::lock_guard lock{guard_};
  if (!started_ || stopped_ || part_by_) return;
  part_by_ = now() + deadline / 2;
  wake_at(now());
}

bool cluster_shell::has_left() const {
  std::lock_guard lock{guard_};
  return parted_;
}

void cluster_shell::stop(std::chrono::milliseconds deadline) {
  if (deadline > 0ms) leave(deadline);
  {
    std::unique_lock lock{guard_};
    if (std::exchange(stopped_, true)) return;
    if (started_ && deadline > 0ms) changed_.wait_for(lock, deadline, [this] { return parted_; });
  }
  if (started_) carrier_->stop();
  actors_->stop();
}

cluster_shell::time_point cluster_shell::now() const { return options_.now(); }

void cluster_shell::wake_at(time_point when) {
  carrier_->wake_at(options_.timers() + (when - now()));
}

cluster_shell::peer* cluster_shell::find(std::string_view name) noexcept {
  for (const auto& p : peers_)
    if (p->entry.name == name) return p.get();
  return nullptr;
}

/// Someone who has not said, or not proven, who it is.
void cluster_shell::log_violation(std::string_view address, std::string_view what) {
  log_.say(unauthenticated_, weight::warning,
           "node " + options_.node + ": from " + std::string{address} + ": " + std::string{what},
           now());
}

void cluster_shell::log_violation(peer& by, std::string_view what) {
  std::string address;
  if (const auto link = by.session->link()) address = " at " + link->info().address;
  log_.say(
      by.violations, weight::warning,
      "node " + options_.node + ": from node " + by.entry.name + address + ": " + std::string{what},
      now());
}

/// What has become of it.
void cluster_shell::note(peer& about, weight w, const std::string& text) {
  log_.say(about.notes, w, text, now());
}

// ---- time -------------------------------------------------------------------------------------

void cluster_shell::on_time() {
  const time_point at = now();
  std::optional<time_point> part_by;
  {
    std::lock_guard lock{guard_};
    part_by = part_by_;
  }
  log_.time(at);
  hosts_->on_network_time(at);
  for (const auto& p : peers_) {
    p->machine->start(at);
    if (const auto next = p->machine->next(); next && *next <= at) p->machine->time(at);
    carry_out(*p);
    acknowledge_if_due(*p, at);
    ask_for_clock(*p, at);
    share_crashes(*p);
  }
  for (const auto& late : reception_->time(at)) {
    counts_.refused.fetch_add(1, std::memory_order_relaxed);
    const auto c = connections_.find(late.link);
    if (c == connections_.end()) continue;
    log_violation(c->second->link->info().address, late.why);
    c->second->link->close(late.why);
  }
  if (liveness_->next() <= at) {
    detail::liveness_actions todo;
    liveness_->time(at, todo);
    carry_out(todo);
  }
  if (const auto since = at - actors_time_; since >= actors_period) {
    actors_time_ = at;
    actors_->time();
    followers_->retry();
    for (const auto& p : peers_) {
      std::lock_guard lock{p->guard};
      p->seen.phi = liveness_->view(p->index).phi;
    }
    if (optional_peers_) track_optional_peers(at);
    ask_for_relays(at);
    if (has_cut_links_) close_links_of_ended_cuts(at);
    give_up_the_overrun(at);
    // Coming late, it was this node that did not listen.
    give_up_the_silent(std::min<time_point::duration>(since, 2 * actors_period), at);
  }
  if (part_by) part(at);
  plan(at);
}

/// The peer will never know what has found no room for it: it must forget the rest as well.
void cluster_shell::give_up_the_overrun(time_point at) {
  for (const auto& p : peers_) {
    if (!p->session->overrun()) continue;
    p->machine->end(wire::session_end::unreachable,
                    "node " + p->entry.name +
                        " is not reading: replies and notices queued for it have reached twice "
                        "limits.send_buffer_bytes",
                    at);
    carry_out(*p);
  }
}

/// A link that takes everything and brings nothing is as good as none: the session ends at the same
/// limit, or callers would wait for an answer without a limit.
void cluster_shell::give_up_the_silent(time_point::duration ran, time_point at) {
  const bool by_session = options_.limits.session_limit >= options_.liveness.unreachable_after;
  const auto limit =
      by_session ? options_.limits.session_limit : options_.liveness.unreachable_after;
  const auto so_long = [&] {
    return std::to_string(limit.count()) + " ms (" +
           (by_session ? "limits.session_limit_ms" : "liveness.unreachable_after_ms") + ")";
  };
  for (const auto& p : peers_) {
    if (p->machine->link() == wire::no_link) continue;
    p->silent += ran;
    const bool swallows = p->session->still_unconfirmed(ran) >= limit;
    if (p->silent < limit && !swallows) continue;
    p->silent = {};
    if (swallows) {
      p->machine->end(wire::session_end::violation,
                      "node " + p->entry.name + " has not acknowledged any data for " + so_long(),
                      at);
      carry_out(*p);
      continue;
    }
    p->machine->end(wire::session_end::unreachable,
                    "the connection accepts data, but nothing was received from node " +
                        p->entry.name + " for " + so_long(),
                    at);
    carry_out(*p);
  }
}

/// Parts from all peers: when what was sent has been confirmed, or at the deadline.
void cluster_shell::part(time_point at) {
  time_point by;
  {
    std::lock_guard lock{guard_};
    by = *part_by_;
  }
  if (!parting_) {
    for (const auto& p : peers_)
      if (at < by && p->session->link() && p->session->buffered().value_or(0) > 0) return;
    parting_ = true;
    for (const auto& p : peers_) {
      p->machine->stop("node " + options_.node + " stops", at);
      carry_out(*p);
    }
  }
  const bool all =
      std::all_of(peers_.begin(), peers_.end(), [](const auto& p) { return p->machine->over(); });
  if (!all) return;
  std::lock_guard lock{guard_};
  parted_ = true;
  changed_.notify_all();
}

cluster_shell::time_point cluster_shell::next_deadline(time_point at_latest) const {
  time_point next = std::min(liveness_->next(), at_latest);
  for (const auto& p : peers_)
    if (const auto t = p->machine->next()) next = std::min(next, *t);
  if (const auto t = reception_->next()) next = std::min(next, *t);
  return next;
}

void cluster_shell::plan(time_point at) {
  if (!peers_.empty()) wake_at(next_deadline(at + actors_period));
}

cluster_shell::time_point::duration cluster_shell::time_until_due() {
  {
    std::lock_guard lock{guard_};
    if (part_by_) return {};
  }
  const time_point at = now();
  for (const auto& p : peers_)
    if (p->arrivals && p->arrivals->ack_due(at + options_.limits.ack_every) && p->session->link())
      return {};
  return next_deadline(actors_time_ + actors_period) - at;
}

}  // namespace coppice
