// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/cluster/channel_registry_private.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/cluster/drain_board_private.hpp>
#include <coppice/runtime/cluster/group_hosts_access_private.hpp>
#include <coppice/runtime/cluster/peer_announcements_private.hpp>
#include <coppice/runtime/cluster/peer_probes_private.hpp>
#include <coppice/supervision/groups/detail/messages_missed.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/group_hold_private.hpp>
#include <coppice/supervision/groups/group_members_private.hpp>
#include <coppice/supervision/groups/ranking_private.hpp>

#include <map>
#include <mutex>
#include <optional>
#include <utility>

namespace coppice {

using namespace std::chrono_literals;

namespace {

/// The interval at which the node's readiness is checked, and its peers are probed.
constexpr std::chrono::milliseconds poll_interval{detail::bypass_rules::poll_ms};
/// Announcements are repeated in case one was lost.
constexpr auto period = 1s;

/// How long a starting node waits for a silent peer before it uses its store.
constexpr auto proposal_timeout = 3s;

/// How long a key's second owner may need to finish its work, once the nodes agree again.
constexpr detail::tick shared_keys_ms = 1'000;
/// A peer that is unreachable, and causes no conflict for this long, is probably off.
constexpr detail::tick silent_rival_ms = 60'000;

struct poll_due {};
struct updates_due {};
struct announcement_due {};
struct drain_check_due {};
struct giving_way_changed {
  static constexpr auto priority = detail::never_shed;
};
struct store_reached {
  std::string id;
};

detail::group_kind kind_of(const detail::group_opened& g) {
  using enum detail::group_kind;
  const detail::actor_type& type = detail_ref::get(g.who)->type();
  if (g.singleton) return g.durable ? durable_singleton : singleton;
  if (type.keyed) return g.durable ? durable_keyed : keyed;
  return type.forwards && !type.routes_keys ? replicas : other;
}

}  // namespace

class group_hosts::teller final
    : public actor<detail::group_opened, detail::group_emptied, member_changed, hosting, ended,
                   poll_due, leave_all, look_at_all, store_reached, detail::group_resized,
                   detail::group_hold_changed, updates_due, drain_check_due, detail::channel_opened,
                   detail::group_wanted, detail::group_placed, announcement_due,
                   giving_way_changed> {
 public:
  teller(std::shared_ptr<others> all, detail::bypass_rules bypass)
      : others_(std::move(all)),
        agreement_(others_->nodes.size()),
        has_store_(!others_->store),
        probes_(*this, *cell_, std::move(bypass), probe_ports()) {
    for (std::size_t i = 0; i < peers_.size(); ++i)
      if (others_->nodes[i].optional) agreement_.mark_optional(i);
  }

  // ---- groups of this node ----------------------------------------------------------------------
  void on(const detail::group_opened& g) {
    open({g.who, g.copies, g.durable, g.singleton, g.queue, g.max_copies, kind_of(g), g.rank});
  }
  void on(const detail::channel_opened& c, reply_slot<done> slot) {
    detail::cell* const feed = detail_ref::get(c.who);
    open({.who = detail_ref::make<detail::group_ref>(feed),
          .copies = 1,
          .kind = detail::group_kind::channel,
          .channel = detail::find_channel(cell_->home(), feed)});
    new_channels_.erase(feed->path());
    new_channels_.emplace(feed->path(), std::move(slot));
    tell_those_who_wait();
  }
  void on(detail::group_wanted&& wanted) {
    client_routers_[wanted.router_path] = wanted.path;
    clients_[wanted.path] = {std::move(wanted.tell)};
    tell_those_who_wait();
  }
  void on(detail::group_placed&& g) {
    const auto found = groups_.find(group_path(g.who.path()));
    if (found == groups_.end() || found->second.who != g.who) return;
    found->second.placed = std::move(g.state);
    announce_soon();
  }
  void announce_soon() {
    if (std::exchange(is_announcement_due_, true)) return;
    // A change of the members makes every node announce, so a large cluster gathers more changes.
    const detail::tick gap = 2 + static_cast<detail::tick>(peers_.size() / 4);
    const std::chrono::milliseconds wait{announced_at_ + gap - cell_->now()};
    if (wait > 0ms) send_after("announce", wait, announcement_due{});
    else send(self(), announcement_due{});
  }
  void on(const announcement_due&) {
    if (std::exchange(has_group_ended_, false)) publish_served();
    if (!is_announcement_due_) return;
    announced_at_ = cell_->now();
    tell_others();
  }
  void on(const detail::group_resized& g) {
    const auto found = groups_.find(g.who.path());
    if (found != groups_.end()) found->second.copies = g.copies;  // announced within `period`
  }
  void on(const ended& e) {
    const auto found = groups_.find(group_path(e.path));
    // The next one announces itself.
    if (found == groups_.end() || !e.of(found->second.who)) return;
    if (found->second.channel && !e.gone) return;  // its events wait for the restart
    groups_.erase(found);
    if (groups_.empty()) cancel("again");
    // An announcement lists all groups, and a stopping tree ends them one by one.
    has_group_ended_ = true;
    announce_soon();
    answer_if_left();
  }
  void on(const detail::group_emptied& g) {
    const auto found = groups_.find(g.who.path());
    if (found != groups_.end()) found->second.empty = true;
    answer_if_left();
  }
  void on(const store_reached& s) {
    const auto since_1970 = wall_time(*this).time_since_epoch();
    agreement_.propose(s.id, static_cast<std::uint64_t>(since_1970 / 1us));
    for (std::size_t i = 0; i < peers_.size(); ++i) tell_node(i, own(), true);
    apply_agreement();
  }

  // ---- other nodes ------------------------------------------------------------------------------
  void on(const member_changed& m) {
    const std::optional<std::size_t> from = peers_.find(m.node);
    if (!from) return;
    detail::context_of(*cell_).reachable.set(m.node,
                                             detail::peer_announcements::is_reachable(m.to));
    if (!detail::peer_announcements::is_reachable(m.to) ||
        m.incarnation != peers_.incarnation(*from))
      probes_.forget(*from);
    // A peer that returns still has the keys and the requests that its substitutes have served.
    const bool has_returned = m.to == opinion::up && peers_.is_silent(*from) &&
                              m.incarnation == peers_.incarnation(*from);
    if (const auto missed = peers_.on_status(*from, m.to, m.incarnation))
      report_missed_messages(*missed);
    if (has_returned) {
      shared_keys_at_ = cell_->now();
      if (follow_bypasses()) tell_others();
    }
    if (m.to == opinion::up && !groups_.empty()) tell_node(*from, own());
    if (!detail::peer_announcements::is_reachable(m.to)) {
      witness_.lose(m.node);
      agreement_.lose(*from);
      apply_agreement();
      publish_served();
    }
    for (auto& [path, g] : groups_) g.is_outdated = true;
    schedule_updates();
    answer_if_left();
  }
  /// Replies once the local groups are updated, so that a leaving node knows when it gets no more
  /// requests.
  void on(hosting h, reply_slot<hosting_heard> slot) {
    const std::optional<std::size_t> from = peers_.find(h.node);
    if (!from) return slot.answer(hosting_heard{});
    agreement_.hear(*from, std::exchange(h.store, {}));
    hosting_heard heard{agreement_.announcement(), !peers_.has_announced(*from), !groups_.empty()};
    witness_.hear(h.node, h.catalog.trusted_indexes);
    probes_.rules().on_announcement(*from, h.holds_bypass);
    const auto change = peers_.on_announcement(*from, std::move(h));
    apply_agreement();
    if (change.is_any() && follow_bypasses()) tell_others();
    if (change.is_any()) {
      for (auto& [path, g] : groups_) {
        g.is_outdated |= change.affects(path, g.channel != nullptr);
        if (g.channel && change.has_gap(path)) g.channel->report_gap();
      }
      schedule_updates();
    }
    if (updates_) updates_->add(std::move(slot), std::move(heard));
    else slot.answer(std::move(heard));
  }
  void on(const updates_due&) { update_groups(); }
  void on(const poll_due&) {
    probes_.poll();
    const bool has_bypass_news = follow_bypasses();
    update_groups();  // in case the mailbox had no room for `updates_due`
    const bool ready = is_ready();
    agreement_.observe(others_->reaches_store(), cell_->home().time());
    apply_agreement();
    const auto is_local = [this](const std::string& path) { return groups_.contains(path); };
    if (peers_.size() > 0)
      builds_.observe(peers_.peer_builds(is_local), ready && has_store_, cell_->now());
    const bool changed = std::exchange(ready_, ready) != ready;
    if (changed) tell_groups();
    const std::uint32_t stalled = detail::context_of(*cell_).stalls.own;
    const bool has_news = std::exchange(stalled_shards_, stalled) != stalled || changed;
    if (has_news || has_bypass_news || ++polls_ % (period / poll_interval) == 0) tell_others();
    tell_those_who_wait();
  }

  // ---- the node itself --------------------------------------------------------------------------
  void on(const detail::group_hold_changed& hold) {
    hold_ = hold.to;
    publish_holds();
  }
  void on(const giving_way_changed&) { publish_holds(); }
  void on(const leave_all& l, reply_slot<done> slot) {
    if (others_->leaving.exchange(l.leaving) != l.leaving) {
      ++registration_;
      for (auto& [path, g] : groups_) g.epoch = ++last_epoch_;
    }
    others_->left = false;
    drains_.set_draining(l.leaving);
    for (auto& [path, g] : groups_) g.empty = false;
    peers_.reset_drain();
    tell_others();
    tell_groups();
    if (!l.leaving) {
      for (auto& waits : std::exchange(left_, {}))
        waits.answer(error{errc::failed, "the drain was cancelled: the node was undrained"});
      return slot.answer(done{});
    }
    left_.push_back(std::move(slot));
    answer_if_left();
  }
  void on(const drain_check_due&) { answer_if_left(); }
  void on(const look_at_all&, reply_slot<look_at_all::answer> slot) {
    struct collected {
      explicit collected(reply_slot<look_at_all::answer> s) : to(std::move(s)) {}
      collected(const collected&) = delete;
      collected& operator=(const collected&) = delete;
      ~collected() { to.answer(std::move(all)); }
      reply_slot<look_at_all::answer> to;
      look_at_all::answer all;
    };
    const auto last = std::make_shared<collected>(std::move(slot));
    for (const auto& [path, g] : groups_)
      ask(g.who, detail::get_group_state{}, period)
          .then([last, view = view_of(path, g)](const result<detail::group_state>& state) {
            if (state) last->all.groups.emplace_back(view).here = *state;
          });
  }

 private:
  struct hosted {
    bool needs_ready_node() const noexcept { return durable || !singleton; }
    /// False for a feed or a channel.
    bool is_placed() const noexcept { return detail_ref::get(who)->type().forwards; }
    std::optional<detail::bypass_level> avoids() const noexcept {
      if (kind == detail::group_kind::replicas) return detail::bypass_level::replicas;
      return durable ? std::optional{detail::bypass_level::durable} : std::nullopt;
    }

    detail::group_ref who;
    std::uint32_t copies = 0;
    bool durable = false, singleton = false, queue = false;
    std::uint32_t max_copies = 0;
    detail::group_kind kind = detail::group_kind::unknown;
    std::uint32_t declared_rank = 0;
    /// A channel is updated here and not through its mailbox, which a burst may fill.
    std::shared_ptr<detail::channel_context> channel{};
    std::uint64_t registration = 0;  ///< the first whose announcements list the group
    std::uint64_t epoch = 0;  ///< see `placement_member`
    detail::placement_state placed{};
    bool has_met_peers = false;  ///< as it was last told
    bool answers = false;  ///< it has started
    bool empty = false;  ///< while this node leaves: no other node waits for it
    bool is_outdated = false;  ///< its peers have changed since the last `update_groups`
  };
  /// The replies to the announcements of one update. They leave when the last group that the update
  /// concerns has released this object.
  class held_replies {
   public:
    held_replies() = default;
    held_replies(const held_replies&) = delete;
    held_replies& operator=(const held_replies&) = delete;
    ~held_replies() {
      for (auto& [slot, heard] : all_) slot.answer(std::move(heard));
    }
    void add(reply_slot<hosting_heard> slot, hosting_heard heard) {
      all_.emplace_back(std::move(slot), std::move(heard));
    }

   private:
    std::vector<std::pair<reply_slot<hosting_heard>, hosting_heard>> all_;
  };
  struct client {
    std::function<void(const detail::group_finding&)> tell;
    detail::group_finding last{};
  };

  detail::peer_probes::ports probe_ports() {
    return {.names = others_->names(),
            .now = [this] { return others_->now(); },
            .network_ran_at = [this] { return others_->network_ran_at.load(); },
            .sample = [this](std::size_t peer) { return others_->sample(peer); },
            .registry_of = [this](std::size_t peer) { return registry_of(peer); },
            .on_change = [this](std::size_t peer) { on_bypass_changed(peer); }};
  }
  void on_bypass_changed(std::size_t peer) {
    const detail::bypass_level level = probes_.rules().level(peer);
    others::bypass_record& record = others_->bypasses[peer];
    if (!record.is_on.exchange(level != detail::bypass_level::none) && record.is_on) ++record.count;
    peers_.on_bypass(peer, level, probes_.rules().is_responding(peer));
    update_bypassing_groups();
    if (!std::exchange(is_announcement_due_, true)) send(self(), announcement_due{});
  }
  void update_bypassing_groups() {
    for (auto& [path, g] : groups_) g.is_outdated |= g.avoids().has_value();
    schedule_updates();
  }
  /// Returns true if the peers have to be told.
  bool follow_bypasses() {
    detail::node_context& context = detail::context_of(*cell_);
    if (context.has_lost_conflicts.exchange(false) || probes_.rules().has_missing_peer())
      shared_keys_at_ = cell_->now();
    const detail::tick lasts = peers_.has_silent_peer() ? silent_rival_ms : shared_keys_ms;
    if (shared_keys_at_ && cell_->now() - *shared_keys_at_ >= lasts) shared_keys_at_.reset();
    const bool shares_keys = shared_keys_at_.has_value();
    context.may_have_two_owners = shares_keys || peers_.has_peer_that_shares_keys();
    const bool is_bypassed = probes_.rules().bypasses_self();
    const bool has_changed = std::exchange(bypasses_self_, is_bypassed) != is_bypassed;
    if (has_changed) update_bypassing_groups();
    return std::exchange(shares_keys_, shares_keys) != shares_keys || has_changed;
  }

  /// The router of a `cluster::group` has another path than the group that it calls.
  std::string group_path(const std::string& own_path) const {
    const auto found = client_routers_.find(own_path);
    return found == client_routers_.end() ? own_path : found->second;
  }
  void open(hosted g) {
    const std::string path = group_path(g.who.path());
    const auto known = groups_.find(path);
    const bool is_again = known != groups_.end() && known->second.who == g.who;
    if (is_again && g.channel) return;
    if (known != groups_.end() && !is_again && path != g.who.path()) return;  // the tree's is used
    if (const bool ready = is_ready(); std::exchange(ready_, ready) != ready) tell_groups();
    if (g.copies > 0) others_->runs_any = true;
    if (g.channel || tracks_missed_messages(g.who)) g.registration = ++registration_;
    g.epoch = ++last_epoch_;
    hosted& added = groups_[path] = std::move(g);
    publish_served();
    watch(added.who);
    if (groups_.size() == 1) send_every("again", poll_interval, poll_due{});
    tell_others();
    tell(added);
    tell_those_who_wait();
  }

  bool has_met_peers(const hosted& g) const {
    return peers_.has_met_peers(
        g.registration, [this](const std::string& name) { return others_->is_unreachable(name); });
  }
  bool knows_peers_groups() const {
    return peers_.knows_all_groups(
        [this](const std::string& name) { return others_->is_unreachable(name); });
  }
  detail::group_finding find_group(const std::string& path, detail::cell_ptr last_router) const {
    detail::group_finding found = peers_.find_group(path);
    found.router = std::move(last_router);
    if (const auto own = groups_.find(path); own != groups_.end())
      found.router = detail::cell_ptr{detail_ref::get(own->second.who)};
    return found;
  }
  /// Updates new channels and the clients of groups, once the groups have the current peers.
  void tell_those_who_wait() {
    if (updates_) return;
    for (auto& [path, g] : groups_)
      if (g.is_placed() && !g.has_met_peers && knows_peers_groups()) tell(g);
    for (auto next = new_channels_.begin(); next != new_channels_.end();) {
      const auto each = next++;
      const auto own = groups_.find(each->first);
      if (own != groups_.end() && !has_met_peers(own->second)) continue;
      each->second.answer(done{});
      new_channels_.erase(each);
    }
    for (auto& [path, c] : clients_)
      if (const auto now = find_group(path, c.last.router); std::exchange(c.last, now) != now)
        c.tell(now);
  }

  void publish_served() const {
    auto served = peers_.served();
    for (const auto& [path, g] : groups_)
      if (g.copies > 0 && !g.channel) served.add(path, g.queue);
    std::vector<detail::catalog_peer> catalogs = peers_.catalogs();
    std::lock_guard lock{others_->guard};
    others_->catalog_peers = std::move(catalogs);
    others_->served_queues = std::move(served.queues);
    others_->served_groups = std::move(served.groups);
  }

  void apply_agreement() {
    using enum store_agreement::verdict;
    const auto verdict = agreement_.decision();
    if (verdict == undecided) return;
    const store_announcement now = agreement_.announcement();
    const bool usable = verdict == admitted && !agreement_.is_cut_off();
    const bool changed = std::exchange(has_store_, usable) != usable || verdict_ != verdict;
    if (changed) tell_groups();
    if (std::exchange(announced_, now) != now || changed) tell_others();
    if (std::exchange(verdict_, verdict) != verdict) others_->decide(verdict == admitted, now.id);
  }
  /// Replicas may depend on durable actors, so peers that have the store prefer each other.
  bool is_ready() const {
    using enum store_agreement::verdict;
    return others_->is_ready() && verdict_ != refused &&
           (verdict_ == admitted || !agreement_.is_cut_off());
  }
  detail::group_hold hold_of(const hosted& g) const {
    if (detail::context_of(*cell_).gives_way) return detail::group_hold::held_back;
    return g.durable ? hold_ : detail::group_hold::none;
  }
  void publish_holds() {
    if (groups_.empty()) return;
    tell_groups();
    tell_others();
  }
  bool is_withdrawn(const hosted& g) const {
    if (hold_of(g) != detail::group_hold::none) return true;
    return (g.durable || g.singleton) && !has_store_;
  }

  group_view view_of(const std::string& path, const hosted& g) const {
    const detail::placement_view now = placement_of(path, g);
    const detail::placement_member& own = now.members.front();
    const detail::ranking order{now, [](const detail::placement_member&) { return false; }};
    return {path,
            {},
            peers_.places_of(path, g.avoids()),
            g.declared_rank,
            own.is_host() && order.is_on_probation(own),
            own.has_given_up()};
  }

  static bool tracks_missed_messages(const detail::group_ref& group) {
    return detail_ref::get(group)->accepts(detail::event_type_of<detail::messages_missed>);
  }
  void report_missed_messages(const detail::peer_announcements::interruption& from) const {
    for (const auto& [path, g] : groups_) {
      if (g.channel && from.runs(path)) {
        if (from.has_gap(g.registration)) g.channel->report_gap();
      } else if (tracks_missed_messages(g.who)) {
        detail_ref::get(g.who)->send(new detail::event_node<detail::messages_missed>({}));
      }
    }
  }
  /// A peer replies to an announcement once its groups have been updated.
  void confirm(std::size_t from, std::uint64_t registration, const result<hosting_heard>& heard) {
    if (!heard) return peers_.on_lost_reply(from);
    const std::uint32_t session = others_->session_with(others_->nodes[from].name);
    if (const auto missed = peers_.on_reply(from, registration, session, *heard))
      report_missed_messages(*missed);
    tell_those_who_wait();
  }

  hosting own() const {
    hosting all{others_->self, {}, others_->leaving, ready_, agreement_.announcement()};
    all.shares_keys = shares_keys_;
    all.bypasses_self = bypasses_self_;
    for (const auto& [path, g] : groups_) {
      if (g.copies > 0 && !is_withdrawn(g))
        all.groups.push_back({path, g.copies, g.queue, g.max_copies, g.kind});
      if (g.is_placed())
        all.placements.push_back({path, g.epoch, g.copies > 0, g.placed, g.declared_rank});
    }
    std::lock_guard lock{others_->guard};
    all.catalog = others_->catalog;
    all.catalog.trusted_indexes = witness_.trusted();
    all.build = builds_.own();
    all.stalled_shards = stalled_shards_;
    return all;
  }
  /// Adds the channels' losses on the way to `node`, and returns what its reply confirms.
  auto announce_gaps(const std::string& node, hosting& all) const {
    std::vector<std::pair<std::shared_ptr<detail::peer_gaps>, std::uint64_t>> announced;
    for (hosted_group& g : all.groups) {
      if (g.kind != detail::group_kind::channel) continue;
      const auto peers = groups_.at(g.path).channel->peers.all();
      const auto found = peers->find(node);
      if (found == peers->end()) continue;
      const detail::channel_peers::peer& to = found->second;
      g.gaps = to.gaps->announce(to.feed && to.feed->depth() == 0);
      announced.emplace_back(to.gaps, g.gaps);
    }
    return announced;
  }
  void tell_node(std::size_t peer, hosting all, bool proposes = false) {
    const std::string& name = others_->nodes[peer].name;
    const ref<> there = registry_of(peer);
    if (!there) return;
    all.holds_bypass = probes_.rules().is_held(peer);
    const bool leaving = all.leaving;
    auto gaps = announce_gaps(name, all);
    ask(detail_ref::make<ref<hosting>>(detail_ref::get(there)), std::move(all),
        proposes ? proposal_timeout : period)
        .then([this, peer, leaving, proposes, announced = std::move(gaps),
               registration = registration_, asked_at = others_->now(),
               drain_step = peers_.drain_step()](const result<hosting_heard>& heard) {
          for (const auto& [to, count] : announced)
            if (heard) to->confirm(count);
          confirm(peer, registration, heard);
          if (heard) probes_.rules().on_round_trip(peer, others_->now() - asked_at);
          if (heard) agreement_.hear(peer, heard->store);
          if (proposes) agreement_.settle(peer);
          apply_agreement();
          // A build without groups sends us no group requests.
          if (!leaving || (!heard && !heard.error().not_executed())) return;
          peers_.on_drain_known(peer, drain_step);
          answer_if_left();
        });
  }
  void tell_others() {
    is_announcement_due_ = false;
    if (peers_.size() == 0) return;
    const hosting all = own();
    for (std::size_t i = 0; i < peers_.size(); ++i)
      if (peers_.is_up(i)) tell_node(i, all);
  }

  ref<> address_on(const std::string& node, const std::string& path) const {
    return others_->at(node + ':' + path);
  }
  ref<> registry_of(std::size_t peer) const {
    return address_on(others_->nodes[peer].name, "/coppice.groups");
  }
  void tell_channel(const hosted& g) const {
    detail::group_peers places;
    places.leaving = others_->leaving;
    const std::string path = g.who.path();
    detail::channel_peers::by_node reachable;
    for (const std::size_t peer : peers_.channel_peers(path)) {
      const std::string& name = others_->nodes[peer].name;
      if (const ref<> there = address_on(name, path))
        reachable[name] = {peers_.incarnation(peer), detail::cell_ptr{detail_ref::get(there)}};
    }
    g.channel->peers.set(std::move(reachable));
    g.channel->set_peers(places);
  }
  detail::placement_view placement_of(const std::string& path, const hosted& g) const {
    detail::placement_view view{.members = peers_.members_of(path),
                                .has_met_peers = g.has_met_peers,
                                .is_held_back = hold_of(g) == detail::group_hold::held_back,
                                .reach = detail::context_of(*cell_).reachable.count()};
    view.members.insert(
        view.members.begin(),
        {.name = others_->self,
         .epoch = g.epoch,
         .has_role = g.copies > 0,
         .is_withdrawn = g.copies > 0 && is_withdrawn(g),
         .is_drained = others_->leaving,
         .is_ready = ready_ && hold_of(g) == detail::group_hold::none,
         .bypass = bypasses_self_ ? detail::bypass_level::durable : detail::bypass_level::none,
         .is_responding = true,
         .rank = g.declared_rank,
         .state = g.placed});
    return view;
  }
  std::shared_ptr<const detail::group_members> members_of(hosted& g, const std::string& path) {
    g.has_met_peers = g.has_met_peers || knows_peers_groups();
    auto all = std::make_shared<detail::group_members>();
    all->view = placement_of(path, g);
    for (detail::placement_member& m : std::exchange(all->view.members, {})) {
      if (m.has_role && m.node != 0) {
        ref<> there = address_on(m.name, path);
        if (!there) continue;
        all->hosts[m.node] = {std::move(there), peers_.stalled_shards(m.node - 1)};
      }
      all->view.members.push_back(std::move(m));
    }
    return all;
  }
  template <class F>
  void tell(hosted& g, F heard) {
    if (g.channel) return tell_channel(g);
    detail::group_peers places;
    places.leaving = others_->leaving;
    const std::string path = group_path(g.who.path());
    if (g.is_placed()) places.members = members_of(g, path);
    places.wrong_store = agreement_.decision() == store_agreement::verdict::refused;
    if (!g.durable || !places.wrong_store) places.hold = hold_of(g);
    places.drained = peers_.drained(path);
    for (const auto& to : peers_.routes_to(path, g.needs_ready_node())) {
      const others::node& peer = others_->nodes[to.peer];
      if (ref<> there = address_on(peer.name, path))
        places.all.push_back({to.peer, std::move(there), to.group.copies, peer.near, to.is_degraded,
                              to.group.max_copies});
    }
    ask(g.who, std::move(places), period)
        .then([this, heard, path, who = g.who](const result<done>& known) {
          heard();
          const auto found = groups_.find(path);
          if (found == groups_.end() || found->second.who != who) return;
          if (known) found->second.answers = true;
          else if (known.error().code() == errc::timeout) tell(found->second);  // it is starting
          answer_if_left();
        });
  }
  void tell(hosted& g) {
    tell(g, [] {});
  }
  void tell_groups() {
    for (auto& [path, g] : groups_) tell(g);
  }

  /// An update lists all peers, so the changes that are already in the mailbox share one.
  void schedule_updates() {
    if (updates_) return;
    updates_ = std::make_shared<held_replies>();
    send(self(), updates_due{});
  }
  void update_groups() {
    const std::shared_ptr<held_replies> replies = std::exchange(updates_, nullptr);
    if (!replies) return;
    publish_served();
    for (auto& [path, g] : groups_)
      if (std::exchange(g.is_outdated, false)) tell(g, [replies] {});
    tell_those_who_wait();
  }

  void answer_if_left() {
    if (!others_->leaving) return;
    for (const auto& [path, g] : groups_)
      if (!g.empty && g.copies > 0 && g.answers) return;
    if (!groups_.empty() && !peers_.is_drain_known()) return;
    if (drains_.is_held()) {
      send_after("drain", 10ms, drain_check_due{});
      return;
    }
    others_->left = true;
    for (auto& slot : std::exchange(left_, {})) slot.answer(done{});
  }

  const std::shared_ptr<others> others_;
  detail::index_witness& witness_ = detail::context_of(*cell_).index_peers;
  detail::serving_builds& builds_ = detail::context_of(*cell_).builds;
  detail::drain_board& drains_ = detail::drain_board::of(cell_->home());
  store_agreement agreement_;
  store_agreement::verdict verdict_ = store_agreement::verdict::undecided;
  store_announcement announced_;
  bool has_store_;  ///< groups that need the store can work on this node
  detail::group_hold hold_ = detail::group_hold::none;
  detail::peer_announcements peers_{others_->names()};
  detail::peer_probes probes_;
  bool shares_keys_ = false, bypasses_self_ = false;  ///< as announced
  std::optional<detail::tick> shared_keys_at_;  ///< the last sign of a second owner
  std::map<std::string, hosted> groups_;  ///< of this node, by path
  std::map<std::string, reply_slot<done>> new_channels_;  ///< until they have met the peers
  std::map<std::string, client> clients_;  ///< by the group's path
  std::map<std::string, std::string> client_routers_;  ///< see `group_path`
  std::shared_ptr<held_replies> updates_;  ///< null unless `updates_due` is in the mailbox
  bool ready_ = false;  ///< at the last check
  std::uint32_t stalled_shards_ = 0;  ///< at the last check
  std::uint32_t polls_ = 0;
  bool is_announcement_due_ = false;  ///< a group's placement has changed since the last one
  bool has_group_ended_ = false;  ///< since the served groups were published
  detail::tick announced_at_ = 0;  ///< for that reason
  /// Begins at the time of day, so that it differs from those of the node's earlier processes.
  std::uint64_t last_epoch_ = static_cast<std::uint64_t>(wall_time(*this).time_since_epoch() / 1us);
  /// Rises when peers have to learn again of a group that tracks missed messages.
  std::uint64_t registration_ = 0;
  std::vector<reply_slot<done>> left_;  ///< of the callers that wait until this node has left
};

group_hosts::group_hosts(system& home, const cluster_options& options, wire::exchange& actors,
                         std::vector<std::shared_ptr<wire::peer_session>> sessions)
    : home_(home), others_(std::make_shared<others>()) {
  const auto own = std::find_if(options.nodes.begin(), options.nodes.end(),
                                [&](const auto& e) { return e.name == options.node; });
  others_->self = options.node;
  others_->message_bytes = options.limits.message_bytes;
  others_->actors = &actors;
  others_->ready = options.ready;
  others_->store = options.store;
  others_->clock = options.now;
  for (const auto& e : options.nodes) {
    if (e.name == options.node) continue;
    others_->nodes.push_back(
        {e.name, e.zone == own->zone, e.optional, std::move(sessions[others_->nodes.size()])});
    others_->bypasses.emplace_back();
  }
  follower_ = home.spawn<teller>(
      {.id = "coppice.groups", .capacity = 60'000}, others_,
      detail::bypass_rules{options.liveness, options.limits.ack_every.count(), sessions.size()});
}

group_hosts::~group_hosts() {
  std::lock_guard lock{others_->guard};
  others_->actors = nullptr;
}

void group_hosts::starved() noexcept { others_->starved = true; }

void group_hosts::give_way(bool on) {
  if (detail::context_of(detail::core_of(home_)).gives_way.exchange(on) != on)
    detail_ref::get(follower_)->send(new detail::event_node<giving_way_changed>({}));
}

bool group_hosts::gives_way() const noexcept {
  return detail::context_of(detail::core_of(home_)).gives_way;
}

void group_hosts::on_network_time(std::chrono::steady_clock::time_point now) noexcept {
  others_->network_ran_at = others::in_ticks(now);
}

void group_hosts::describe_bypass(std::size_t peer, member& to) const noexcept {
  to.bypassed = others_->bypasses[peer].is_on;
  to.bypasses = others_->bypasses[peer].count;
}

void group_hosts::propose_store(std::string id) {
  detail_ref::get(follower_)->send(new detail::event_node<store_reached>({std::move(id)}));
}

std::set<std::string> group_hosts::served_queues() const {
  std::lock_guard lock{others_->guard};
  return others_->served_queues;
}

void group_hosts::announce_catalog(detail::catalog_announcement now) {
  std::lock_guard lock{others_->guard};
  others_->catalog = std::move(now);
}

std::vector<detail::catalog_peer> group_hosts::catalog_peers() const {
  std::lock_guard lock{others_->guard};
  return others_->catalog_peers;
}

std::set<std::string> group_hosts::served_groups() const {
  std::lock_guard lock{others_->guard};
  return others_->served_groups;
}

bool group_hosts::draining() const noexcept { return others_->leaving; }
bool group_hosts::has_left() const noexcept { return others_->left; }

result<void> group_hosts::leave(std::chrono::milliseconds deadline) {
  if (!others_->runs_any && !detail::drain_board::of(detail::core_of(home_)).has_followers())
    return {};
  const auto to = detail_ref::make<ref<leave_all>>(detail_ref::get(follower_));
  const auto left = outside{home_}.ask(to, leave_all{true}, deadline);
  if (left) return {};
  if (left.error().code() == errc::failed) return left.error();
  return error{errc::timeout,
               "other nodes still wait for replies from this node's groups; no new requests are "
               "routed here"};
}

void group_hosts::drain(bool on) {
  outside{home_}.send(detail_ref::make<ref<leave_all>>(detail_ref::get(follower_)), leave_all{on});
}

std::vector<group_view> group_hosts::views(std::chrono::milliseconds deadline) {
  const auto to = detail_ref::make<ref<look_at_all>>(detail_ref::get(follower_));
  auto all = outside{home_}.ask(to, look_at_all{}, deadline);
  return all ? std::move(all->groups) : std::vector<group_view>{};
}

}  // namespace coppice
