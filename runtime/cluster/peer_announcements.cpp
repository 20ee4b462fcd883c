// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/peer_announcements_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// `all` is sorted by path. The result has no path if none matches.
template <class T>
const T& with_path(const std::vector<T>& all, const std::string& path) {
  static const T none{};
  const auto found = std::ranges::lower_bound(all, path, {}, &T::path);
  return found == all.end() || found->path != path ? none : *found;
}

/// Has no replicas if the node does not run the group.
const hosted_group& announced_group(const hosting& said, const std::string& path) {
  return with_path(said.groups, path);
}

/// Has no path if the node neither runs nor calls the group.
const group_placement& announced_placement(const hosting& said, const std::string& path) {
  return with_path(said.placements, path);
}

}  // namespace

bool peer_announcements::interruption::runs(const std::string& path) const {
  return announced_group(announced, path).copies > 0;
}

bool peer_announcements::change::affects(const std::string& path, bool is_channel) const {
  return (has_returned && is_channel) || now.leaving != before.leaving ||
         now.ready != before.ready || now.stalled_shards != before.stalled_shards ||
         now.bypasses_self != before.bypasses_self ||
         announced_group(now, path) != announced_group(before, path) ||
         announced_placement(now, path) != announced_placement(before, path);
}

bool peer_announcements::change::has_gap(const std::string& path) const {
  const hosted_group &current = announced_group(now, path), &old = announced_group(before, path);
  return current.copies > old.copies || current.gaps > old.gaps;
}

void peer_announcements::served_ids::add(const std::string& path, bool is_queue) {
  groups.insert(id_in(path));
  if (is_queue) queues.insert(id_in(path));
}

peer_announcements::peer_announcements(const std::vector<std::string>& names) {
  for (const std::string& each : names) peers_.push_back({.name = each});
}

// ---- events -------------------------------------------------------------------------------------

std::optional<peer_announcements::interruption> peer_announcements::on_status(
    std::size_t from, opinion now, std::string incarnation) {
  peer& p = peers_[from];
  p.is_silent = now == opinion::suspect || (now == opinion::unreachable && p.is_silent);
  const bool was_reachable = is_reachable(std::exchange(p.status, now));
  const bool is_same_process = p.incarnation == incarnation;
  p.incarnation = std::move(incarnation);
  if (!is_same_process) p.before_loss = {};
  if (is_reachable(now)) return std::nullopt;
  // After a partition, channels send again at once, without waiting for an announcement.
  if (is_same_process && has_announced(from)) p.before_loss = p.said;
  p.confirmed.reset();
  hosting last = std::exchange(p.said, {});
  if (!was_reachable) return std::nullopt;
  return interruption{std::move(last)};
}

peer_announcements::change peer_announcements::on_announcement(std::size_t from, hosting now) {
  peer& p = peers_[from];
  std::ranges::sort(now.groups, {}, &hosted_group::path);
  std::ranges::sort(now.placements, {}, &group_placement::path);
  return {std::exchange(p.said, std::move(now)), p.said,
          !std::exchange(p.before_loss, {}).node.empty()};
}

std::optional<peer_announcements::interruption> peer_announcements::on_reply(
    std::size_t from, std::uint64_t registration, std::uint32_t session,
    const hosting_heard& reply) {
  peer& p = peers_[from];
  const confirmation now{registration, session};
  const std::optional<confirmation> before = std::exchange(p.confirmed, now);
  const bool had_lost_reply = std::exchange(p.has_lost_reply, false);
  p.announces = reply.announces;
  if (!before || before->session != session || reply.was_unknown) return interruption{p.said};
  if (*before == now && !had_lost_reply) return std::nullopt;
  return interruption{p.said, before->registration};
}

void peer_announcements::reset_drain() {
  for (peer& p : peers_) p.knows_drain = false;
  ++drain_step_;
}

// ---- peers --------------------------------------------------------------------------------------

std::optional<std::size_t> peer_announcements::find(const std::string& name) const {
  const auto found = std::ranges::find(peers_, name, &peer::name);
  if (found == peers_.end()) return std::nullopt;
  return static_cast<std::size_t>(found - peers_.begin());
}

bool peer_announcements::has_silent_peer() const {
  return std::ranges::any_of(peers_, &peer::is_silent);
}

bool peer_announcements::has_peer_that_shares_keys() const {
  return std::ranges::any_of(peers_, [](const peer& p) { return p.said.shares_keys; });
}

bool peer_announcements::is_drain_known() const {
  return std::ranges::all_of(
      peers_, [](const peer& p) { return p.knows_drain || p.status != opinion::up; });
}

bool peer_announcements::has_met_peers(std::uint64_t registration,
                                       const name_test& is_unreachable) const {
  return std::ranges::all_of(peers_, [&](const peer& p) {
    return (p.confirmed && !p.has_lost_reply && p.confirmed->registration >= registration &&
            (!p.announces || !p.said.node.empty())) ||
           is_unreachable(p.name);
  });
}

bool peer_announcements::knows_all_groups(const name_test& is_unreachable) const {
  return std::ranges::all_of(peers_, [&](const peer& p) {
    return !p.said.node.empty() || (p.confirmed && !p.announces) || is_unreachable(p.name);
  });
}

// ---- groups -------------------------------------------------------------------------------------

std::vector<group_view::place> peer_announcements::places_of(
    const std::string& path, std::optional<bypass_level> avoids) const {
  std::vector<group_view::place> all;
  for (const peer& p : peers_)
    if (const std::uint32_t copies = announced_group(p.said, path).copies)
      all.push_back({p.name, copies, p.status, p.said.leaving, p.said.ready,
                     avoids && p.effective_bypass() >= *avoids});
  return all;
}

std::vector<peer_announcements::route> peer_announcements::routes_to(const std::string& path,
                                                                     bool needs_ready) const {
  std::vector<route> all;
  for (std::uint32_t i = 0; i < peers_.size(); ++i) {
    const peer& p = peers_[i];
    hosted_group theirs = announced_group(p.said, path);
    if (theirs.copies == 0 || p.said.leaving) continue;
    const bool is_degraded = p.status != opinion::up || (needs_ready && !p.said.ready);
    all.push_back({i, std::move(theirs), is_degraded});
  }
  return all;
}

std::vector<placement_member> peer_announcements::members_of(const std::string& path) const {
  std::vector<placement_member> all;
  for (std::uint32_t i = 0; i < peers_.size(); ++i) {
    const peer& p = peers_[i];
    const hosted_group& hosted = announced_group(p.said, path);
    const group_placement& placed = announced_placement(p.said, path);
    if (hosted.copies == 0 && placed.path.empty()) continue;
    all.push_back({.node = 1 + i,
                   .name = p.name,
                   .epoch = placed.epoch,
                   .has_role = placed.has_role || hosted.copies > 0,
                   .is_withdrawn = placed.has_role && hosted.copies == 0,
                   .is_drained = p.said.leaving,
                   .is_ready = p.said.ready,
                   .is_suspect = p.status != opinion::up,
                   .bypass = p.effective_bypass(),
                   .is_responding = p.bypass == bypass_level::none || p.is_responding,
                   .rank = placed.declared_rank,
                   .state = placed.state});
  }
  return all;
}

std::uint32_t peer_announcements::drained(const std::string& path) const {
  return static_cast<std::uint32_t>(std::ranges::count_if(peers_, [&](const peer& p) {
    return p.said.leaving && announced_group(p.said, path).copies > 0;
  }));
}

std::vector<std::size_t> peer_announcements::channel_peers(const std::string& path) const {
  std::vector<std::size_t> all;
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    const bool has_returned = is_up(i) && !has_announced(i);
    const hosting& said = has_returned ? peers_[i].before_loss : peers_[i].said;
    if (announced_group(said, path).kind == group_kind::channel) all.push_back(i);
  }
  return all;
}

group_finding peer_announcements::find_group(const std::string& path) const {
  group_finding found;
  for (const peer& p : peers_) {
    const hosted_group& theirs = announced_group(p.said, path);
    found.is_announced |= theirs.copies > 0;
    found.kind = std::max(found.kind, theirs.kind);
  }
  return found;
}

std::set<std::uint64_t> peer_announcements::peer_builds(const name_test& is_local) const {
  const auto is_shared = [&](const hosted_group& g) {
    return g.kind != group_kind::channel && is_local(g.path);
  };
  std::set<std::uint64_t> builds;
  for (const peer& p : peers_)
    if (p.said.ready && !p.said.leaving && std::ranges::any_of(p.said.groups, is_shared))
      builds.insert(p.said.build);
  return builds;
}

peer_announcements::served_ids peer_announcements::served() const {
  served_ids all;
  for (const peer& p : peers_)
    for (const hosted_group& g : p.said.groups)
      if (g.kind != group_kind::channel) all.add(g.path, g.is_queue);
  return all;
}

std::vector<catalog_peer> peer_announcements::catalogs() const {
  std::vector<catalog_peer> all;
  for (const peer& p : peers_) {
    if (p.said.node.empty()) continue;
    all.push_back({p.name, {}, p.said.catalog});
    // A drained peer counts, because its build can read the data all the same.
    for (const hosted_group& g : p.said.groups)
      if (p.said.ready) all.back().serves.insert(id_in(g.path));
  }
  return all;
}

}  // namespace coppice::detail
