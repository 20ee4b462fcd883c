// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/registry/entry_lists_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/cluster/detail/entry_calls.hpp>
#include <coppice/runtime/cluster/local_cluster_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <functional>

namespace coppice::detail {

namespace {

/// A larger update would delay other messages to that peer, and hold the list's lock for longer.
constexpr std::size_t max_update_bytes = std::size_t{128} * 1'024;

cluster_shell* shell_of(core& home) {
  const auto& local = context_of(home).cluster;
  return local ? &cluster_shell_access::of(local->get()) : nullptr;
}

coppice::wire::limits limits_of(core& home) {
  const cluster_shell* const shell = shell_of(home);
  return shell ? shell->options().limits : coppice::wire::limits{};
}

entry_sync::setup nodes_of(core& home) {
  const cluster_shell* const shell = shell_of(home);
  if (!shell) return {};
  const cluster_options& options = shell->options();
  entry_sync::setup nodes{
      .node = options.node,
      .process = shell->incarnation().high,
      .update_bytes = std::min(max_update_bytes, options.limits.message_bytes / 2)};
  for (const cluster_options::entry& each : options.nodes)
    if (each.name != options.node) nodes.peers.push_back(each.name);
  return nodes;
}

result<std::shared_ptr<entry_list>> list_at(const cell* address, const entry_type& type) {
  if (!address)
    return error{errc::invalid,
                 "the ref of the registry is empty: use the one that `children::add` has returned"};
  if (address->is_owned() || nearest_owner(*address) || !address->accepts(type.update) ||
      address->type().forwards)
    return error{errc::invalid,
                 "a registry must exist once on every node: add it with `children::add`, and not "
                 "as an owned child, in an owned subtree or as a group",
                 address->path()};
  return entry_lists::of(address->home()).open(*address, type);
}

}  // namespace

std::shared_ptr<entry_list> open_entry_list(const cell* address, const entry_type& type) {
  return list_at(address, type).value();
}

std::shared_ptr<entry_list> try_entry_list(const cell* address, const entry_type& type) noexcept {
  auto list = list_at(address, type);
  return list ? std::move(*list) : nullptr;
}

entry_lists::~entry_lists() {
  for (const auto& [path, list] : all_) list->close();
}

entry_lists& entry_lists::of(core& home) {
  node_context& context = context_of(home);
  return context.get_or_create(context.entries);
}

result<std::shared_ptr<entry_list>> entry_lists::open(const cell& address, const entry_type& type) {
  const std::string path = address.path();
  core& home = address.home();
  const std::lock_guard lock{mutex_};
  if (!memory_) {
    memory_.emplace(home);
    limits_ = limits_of(home);
  }
  if (!all_.contains(path)) {
    if (all_.size() >= capacity)
      return error{errc::limit,
                   "a process can have at most " + std::to_string(capacity) +
                       " registries: use one registry with many keys",
                   path};
    all_.emplace(path, std::make_shared<entry_list>(home, *this, path, type, nodes_of(home)));
  }
  const std::shared_ptr<entry_list>& list = all_.at(path);
  if (!is_same_event(&list->type.value, type.value))
    return error{errc::invalid,
                 "this process has had a registry of " + std::string{list->type.value.type_name} +
                     " at this path: choose another id",
                 path};
  return list;
}

cell_ptr entry_lists::receiver_at(const std::string& path) const {
  const std::lock_guard lock{mutex_};
  const auto found = all_.find(path);
  return found == all_.end() ? cell_ptr{} : found->second->receiver();
}

std::vector<std::shared_ptr<entry_list>> entry_lists::lists() const {
  std::vector<std::shared_ptr<entry_list>> all;
  const std::lock_guard lock{mutex_};
  all.reserve(all_.size());
  for (const auto& [path, list] : all_) all.push_back(list);
  return all;
}

std::vector<registry_view> entry_lists::views() const {
  using enum entry_sync::problem::kind;
  std::vector<registry_view> all;
  for (const auto& list : lists()) {
    const entry_list::access locked{*list};
    const entry_sync& sync = locked.sync;
    registry_view view{list->path, locked.table.size(), sync.own().size()};
    for (std::size_t i = 0; i < sync.peers().size(); ++i) {
      const entry_sync::problem found = sync.problem_with(i);
      if (found.what == none || found.what == denied) continue;  // a rule may be meant to deny
      const std::string text = "node " + sync.peers()[i] + " lacks entries of the registry " +
                               list->path + ": " + describe(found);
      view.problems.push_back(escaped(text, escape_style::line));
    }
    all.push_back(std::move(view));
  }
  return all;
}

std::string describe(const entry_sync::problem& with_peer) {
  using enum entry_sync::problem::kind;
  switch (with_peer.what) {
    case none: break;
    case denied:
      return "no [[allow]] rule lets this node's roles send the entry's name to the registry's "
             "path";
    case incompatible:
      return with_peer.cause + "; only append fields to an entry, or give the registry another id";
    case unreadable:
      return "its build cannot decode some of the values: deploy the same build on all nodes";
    case unresolved:
      return "it cannot resolve the refs in them: raise limits.remote_addresses, and check that "
             "both cluster files list the same nodes";
    case full:
      return "its memory limit has no room for them: raise limits.memory_bytes, or register less";
  }
  return {};
}

// ---- limits -------------------------------------------------------------------------------------

bool entry_lists::make_room(std::size_t bytes, entry_memory::use of) {
  if (memory().fits(bytes, of)) [[likely]]
    return true;
  evict_followers(bytes, of);
  return memory().fits(bytes, of);
}

/// The largest holders go first. Followers that hold little stay, because the entries are then the
/// cause of the shortage.
void entry_lists::evict_followers(std::size_t bytes, entry_memory::use of) {
  const bool spares_active = memory().fits(0, entry_memory::use::notices);
  const tick before = memory().home().clock.now() - (spares_active ? stalled_after_ms : 0);
  std::vector<entry_list::holder> holders;
  for (const auto& list : lists()) list->add_holders(before, holders);
  std::ranges::stable_sort(holders, std::greater{}, &entry_list::holder::bytes);
  std::size_t held = 0;
  for (const entry_list::holder& each : holders) held += each.bytes;
  for (const entry_list::holder& each : holders) {
    if (held < memory().allowed(of) / 8 || memory().fits(bytes, of)) return;
    each.follower->list->evict(*each.follower);
    held -= each.bytes;
  }
}

bool entry_lists::replace_addresses(std::span<const cell* const> removed,
                                    std::span<const cell* const> added) {
  if (removed.empty() && added.empty()) return true;
  const std::lock_guard lock{addresses_mutex_};
  const auto replace = [this](std::span<const cell* const> from, std::span<const cell* const> to) {
    for (const cell* const each : to) ++addresses_[each];
    for (const cell* const each : from)
      if (const auto found = addresses_.find(each); --found->second == 0) addresses_.erase(found);
  };
  replace(removed, added);
  if (addresses_.size() <= max_addresses()) return true;
  replace(added, removed);
  return false;
}

}  // namespace coppice::detail
