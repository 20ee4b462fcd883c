// SPDX-License-Identifier: BSD-3-Clause
// The shells of `entry_sync`: a registry's actor receives updates, and `/coppice.registries` sends
// them.
#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/readiness.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/cluster/detail/entry_calls.hpp>
#include <coppice/runtime/cluster/local_cluster_private.hpp>
#include <coppice/runtime/cluster/registry/entry_lists_private.hpp>
#include <coppice/runtime/wire/actor_session_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <charconv>
#include <exception>
#include <map>
#include <optional>
#include <utility>

namespace coppice::detail {

namespace {

/// How long a starting node is unready for lack of its peers' entries.
constexpr std::int64_t entry_meeting_ms = 3'000;
/// Long, because a lost session fails an update sooner, and a retry would only wait behind it.
constexpr std::int64_t update_timeout_ms = 10'000;

/// The reply comes when the list has its peers' entries.
struct entry_list_opened {
  std::shared_ptr<entry_list> list;
  static constexpr auto priority = never_shed;
  using reply = done;
};
struct entry_time_due {
  using runtime_only = void;
};

std::uint64_t process_in(const std::string& incarnation) {
  std::uint64_t high = 0;
  std::from_chars(incarnation.data(),
                  incarnation.data() + std::min<std::size_t>(incarnation.size(), 16), high, 16);
  return high;
}

update_failure failure_of(const error& why) {
  switch (why.code()) {
    case errc::stopped:
    case errc::gone:
    case errc::unreachable: return update_failure::absent;
    case errc::denied: return update_failure::denied;
    case errc::unknown_event: return update_failure::incompatible;
    case errc::invalid: return update_failure::unreadable;
    default: return update_failure::unknown;
  }
}

/// Follows the members, and sends the updates of all registries of a node. It is no part of the
/// tree, so the peers' copies stay right while a registry's own actor is stopped.
class entry_messenger final
    : public actor<member_changed, entry_list_opened, entry_work_due, entry_time_due> {
 public:
  explicit entry_messenger(cluster* of) : nodes_(*of) {}

  void started() { nodes_.follow(self()); }

  void on(const member_changed& change) {
    members_[change.node] = change;
    for (auto& [path, each] : lists_) {
      apply(change, *each.list);
      advance(each);
    }
  }
  void on(const entry_list_opened& opened, reply_slot<done> slot) {
    const auto [found, is_new] = lists_.try_emplace(opened.list->path, opened.list);
    if (is_new)
      for (const auto& [name, change] : members_) apply(change, *opened.list);
    found->second.waits_for_peers.emplace(std::move(slot));
    advance(found->second);
  }
  void on(const entry_work_due& due) {
    advance(lists_.at(due.list->path));
    cell_->go_on_later();  // others run between the steps of a large removal
  }
  void on(const entry_time_due&) {
    timer_at_.reset();
    for (auto& [path, each] : lists_) advance(each);
  }

 private:
  struct served_list {
    explicit served_list(std::shared_ptr<entry_list> opened) : list(std::move(opened)) {}
    struct peer {
      cell_ptr registry{};
      entry_sync::problem::kind logged{};
    };

    std::shared_ptr<entry_list> list;
    std::map<std::size_t, peer> peers;
    std::optional<reply_slot<done>> waits_for_peers;
  };

  static void apply(const member_changed& change, entry_list& to) {
    const entry_list::access locked{to};
    const std::vector<std::string>& names = locked.sync.peers();
    if (const auto found = std::ranges::find(names, change.node); found != names.end())
      locked.sync.on_status(static_cast<std::size_t>(found - names.begin()), change.to,
                            process_in(change.incarnation));
  }

  void advance(served_list& of) {
    const tick now = cell_->now();
    std::vector<entry_sync::outgoing> updates;
    std::optional<tick> due;
    bool has_met_peers = false;
    {
      const entry_list::access locked{*of.list};
      updates = locked.sync.advance(now);
      due = locked.sync.due_at();
      has_met_peers = locked.sync.has_met_peers();
      locked.on_work_taken(*cell_);
    }
    of.list->all.make_room(0, entry_memory::use::notices);
    if (has_met_peers && of.waits_for_peers)
      std::exchange(of.waits_for_peers, std::nullopt).value().answer(done{});
    if (due && *due > now && (!timer_at_ || *due < *timer_at_)) {
      timer_at_ = due;
      send_after("due", std::chrono::milliseconds{*due - now}, entry_time_due{});
    }
    for (entry_sync::outgoing& each : updates) send_update(of, each.peer, std::move(each.update));
  }

  void send_update(served_list& of, std::size_t peer, untyped_update&& update) {
    const auto on_end = [this, &of, peer, number = update.head.number](
                            const result<update_reply>& reply) { finish(of, peer, number, reply); };
    try {
      cell_ptr& to = of.peers[peer].registry;
      if (!to) to = registry_on(of.list->peer(peer), *of.list);
      of.list->type.ask(*cell_, to.get(), std::move(update), update_timeout_ms, on_end);
    } catch (const std::exception& e) {  // no address is left, or a value's copy has failed
      on_end(error{errc::failed, e.what()});
    }
  }
  cell_ptr registry_on(const std::string& node, const entry_list& list) const {
    return cluster_shell_access::of(nodes_).actors().address(node + ':' + list.path).value();
  }

  void finish(served_list& of, std::size_t peer, std::uint64_t number,
              const result<update_reply>& reply) {
    entry_sync::problem found;
    {
      const entry_list::access locked{*of.list};
      locked.on_work_begun();
      if (reply) locked.sync.on_reply(peer, number, *reply, cell_->now());
      else
        locked.sync.on_failure(peer, number, failure_of(reply.error()),
                               reply.error().why() ? reply.error().why()->what : "", cell_->now());
      found = locked.sync.problem_with(peer);
    }
    if (found.what != entry_sync::problem::kind::none &&
        std::exchange(of.peers[peer].logged, found.what) != found.what)
      log(*this, log_level::warning, "a peer does not list all entries of this node",
          {{"registry", of.list->path},
           {"entry", of.list->type.value.wire_name},
           {"peer", of.list->peer(peer)},
           {"reason", describe(found)}});
    advance(of);
  }

  cluster& nodes_;
  std::map<std::string, member_changed> members_;
  std::map<std::string, served_list> lists_;
  std::optional<tick> timer_at_;
};

}  // namespace

std::uint64_t unresolved_refs() noexcept { return coppice::wire::actor_session::unresolved_refs; }

entry_receiver::entry_receiver(const actor_base& owner, const entry_type& type)
    : list_(open_entry_list(&cell_of::get(owner), type)) {
  cell& here = cell_of::get(owner);
  list_->set_receiver(here);
  entry_list::access{*list_}.sync.on_receiver(true, here.now());
  const node_context& context = context_of(here);
  if (context.nodes <= 1 || !context.cluster || list_->has_waited_for_peers) return;
  const cell_ptr messenger = list_->all.messenger([&nodes = context.cluster->get()] {
    const auto made = cluster_shell_access::of(nodes).home().spawn<entry_messenger>(
        {.id = "coppice.registries", .capacity = lane::max_capacity}, &nodes);
    return cell_ptr{detail_ref::get(made)};
  });
  // A follower could not tell the peers' entries from later arrivals.
  entry_list::access{*list_}.table.hold_notices(true);
  ready(owner, false, "waits for the entries of the other nodes");
  detail_asked::make<entry_list_opened>(here, messenger.get(), {list_}, entry_meeting_ms)
      .then([this, &owner](const result<done>&) {
        list_->has_waited_for_peers = true;
        entry_list::access{*list_}.table.hold_notices(false);
        ready(owner);
      });
}

entry_receiver::~entry_receiver() {
  entry_list::access{*list_}.table.hold_notices(false);
  entry_list::access{*list_}.sync.on_receiver(false, list_->all.memory().home().clock.now());
}

update_reply entry_receiver::receive(const update_head& head,
                                     std::vector<keyed_value> added) const {
  const std::size_t overhead =
      entry_list::record_bytes + (list_->has_refs ? entry_list::proxy_bytes : 0);
  for (const keyed_value& each : added) list_->count(*each.value, overhead + each.key.size());
  const bool has_room = added.empty() || list_->all.make_room(0, entry_memory::use::peers_entries);
  return entry_list::access{*list_}.sync.receive(head, added, has_room);
}

}  // namespace coppice::detail
