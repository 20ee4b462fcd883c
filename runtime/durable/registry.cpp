// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/registry.hpp>

#include <coppice/runtime/durable/background_work_private.hpp>
#include <coppice/runtime/durable/key_sweeper_private.hpp>
#include <coppice/runtime/durable/memory/in_memory_groups_private.hpp>
#include <coppice/runtime/durable/rows/group_rows_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/runtime/durable/stored_refs_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <random>

namespace coppice::detail {

namespace {

/// The highest bit is set, so that the size of a record does not depend on chance.
std::uint64_t random_writer_id() {
  std::random_device source;
  return std::uniform_int_distribution<std::uint64_t>{std::uint64_t{1} << 63}(source);
}

}  // namespace

durable_registry::durable_registry()
    : writer_id(random_writer_id()), background(std::make_shared<background_work>()) {}

void durable_registry::use_store(core& home, std::function<store::address()> open) {
  open_store = std::move(open);
  serve_in_memory_groups(home);
  context_of(home).open_request_ids = [this] { return open_store && open_store(); };
}

void durable_registry::use_shards(core& home, std::shared_ptr<const store::shard_set> all) {
  sharded = std::move(all);
  context_of(home).is_key_stalled = [this](std::string_view group, std::string_view key) {
    const std::uint32_t stalled = sharded->stalled();
    return stalled != 0 && (stalled >> sharded->index_of(actor_record_key(group, key)) & 1) != 0;
  };
}

store::shard_set durable_registry::shards() const {
  const store::address whole = open_store();
  return sharded ? *sharded : store::shard_set{whole, whole, {whole}};
}

store::address durable_registry::store_of(std::string_view record_key) const {
  store::address whole = open_store();
  if (sharded) return sharded->each[sharded->index_of(record_key)];
  return whole;
}

durable_registry& durable_registry::of(core& home) {
  node_context& context = context_of(home);
  return context.get_or_create(context.durable);
}

bool durable_registry::has_other_writers(core& home) {
  return context_of(home).nodes > 1 || of(home).is_store_shared;
}

result<void> durable_registry::add(const std::string& id, const std::string& path,
                                   stored_types types) {
  if (const result<void> checked = check_state_has_no_ref(id, types); !checked) return checked;
  if (on_group_added && types.state.own) on_group_added(id, *types.state.own);
  const std::lock_guard lock{mutex_};
  entry& known = groups_.try_emplace(id, entry{path}).first->second;
  if (known.path != path)
    return error{errc::invalid,
                 "the durable group at " + known.path + " has the id \"" + id +
                     "\" already; ids identify stored state, so choose a different one"};
  known.types = std::move(types);
  return {};
}

void durable_registry::add_event(const std::string& id, const schema& event) {
  const std::lock_guard lock{mutex_};
  groups_.at(id).types.events.push_back({data_role::message, &event});
}

void durable_registry::set_keys(const std::string& id, key_definitions keys) {
  const std::lock_guard lock{mutex_};
  groups_.at(id).types.keys = std::move(keys);
}

std::map<std::string, stored_types> durable_registry::all_types() const {
  const std::lock_guard lock{mutex_};
  std::map<std::string, stored_types> all;
  for (const auto& [id, group] : groups_) all[id] = group.types;
  return all;
}

void durable_registry::note_unreadable(core& home, const std::string& group,
                                       unreadable_record record) {
  home.metrics
      .own(metric_kind::counter, "coppice_unreadable_records_total",
           "Times that an actor has loaded a record that this build cannot read.",
           {{"group", group}})
      .add(1);
  const std::lock_guard lock{mutex_};
  unreadable_[group] = std::move(record);
}

void durable_registry::note_erased(const std::string& group, const std::string& key) {
  const std::lock_guard lock{mutex_};
  if (const auto found = unreadable_.find(group);
      found != unreadable_.end() && found->second.key == key)
    unreadable_.erase(found);
}

std::map<std::string, unreadable_record> durable_registry::unreadable() const {
  const std::lock_guard lock{mutex_};
  return unreadable_;
}

result<state_type> durable_registry::state_type_of(const std::string& id) const {
  const std::lock_guard lock{mutex_};
  std::string others;
  for (const auto& [name, group] : groups_) {
    if (!group.types.state.own) continue;
    if (name == id) return group.types.state;
    others += (others.empty() ? "; its durable groups are: " : ", ") + name;
  }
  for (const auto& [name, at] : indexes_)
    others += (name == indexes_.begin()->first ? "; its indexes are: " : ", ") + name;
  for (const auto& [path, group] : in_memory_)
    if (group.address->id() == id)
      return error{errc::not_found,
                   "'" + id + "' keeps its state in memory, without a `checkpoint`"};
  return error{errc::not_found, "this node has no durable group '" + id + "'" + others};
}

std::vector<std::string> durable_registry::inspectable_groups() const {
  const std::lock_guard lock{mutex_};
  std::vector<std::string> ids;
  for (const auto& [id, group] : groups_)
    if (group.types.state.own) ids.push_back(id);
  for (const auto& [id, at] : indexes_) ids.push_back(id);
  return ids;
}

void durable_registry::declare_in_memory(cell& group, const schema& state, bool has_checkpoints) {
  // The swap leaves the replaced entry here, so that it is destroyed outside the lock.
  memory_group declared{cell_ptr{&group}, &state, has_checkpoints};
  const std::lock_guard lock{mutex_};
  std::swap(in_memory_[group.path()], declared);
}

std::map<std::string, memory_group> durable_registry::in_memory_groups() const {
  const std::lock_guard lock{mutex_};
  return in_memory_;
}

void durable_registry::declare_rows(std::shared_ptr<const group_rows> rows) {
  const std::lock_guard lock{mutex_};
  rows_[rows->group].swap(rows);
}

std::shared_ptr<const group_rows> durable_registry::rows_of(std::string_view group) const {
  const std::lock_guard lock{mutex_};
  const auto found = rows_.find(group);
  return found == rows_.end() ? nullptr : found->second;
}

result<std::shared_ptr<const group_rows>> durable_registry::rows_at(const ref<>& group) const {
  if (const cell* const at = detail_ref::get(group); at && receiver_at(*at))
    if (auto rows = rows_of(at->id())) return rows;
  return error{errc::invalid, "an index or journal reader needs the ref of a durable group, and '" +
                                  group.path() + "' is none"};
}

void durable_registry::declare_index(const std::string& id, const ref<>& at) {
  ref<> earlier;  // destroyed without the lock
  const std::lock_guard lock{mutex_};
  earlier = std::exchange(indexes_[id], at);
}

ref<> durable_registry::index_named(const std::string& id) const {
  const std::lock_guard lock{mutex_};
  const auto found = indexes_.find(id);
  return found == indexes_.end() ? ref<>{} : found->second;
}

void durable_registry::declare(const std::string& id, receiver what) {
  what.backlog = backlog_of(what.address->home(), id);
  what.backlog->limit = what.queue.capacity;
  what.at = shards().reachable;
  const auto declared = std::make_shared<const receiver>(std::move(what));
  receiver_ptr earlier;  // destroyed without the lock
  std::map<std::string, stored_types> unchecked;
  {
    const std::lock_guard lock{mutex_};
    earlier = std::exchange(receivers_[id], declared);
    if (earlier) receivers_by_address_.erase(earlier->address.get());
    receivers_by_address_[declared->address.get()] = declared;
    if (!earlier)
      for (const auto& [name, group] : groups_)
        if (name == id || name.starts_with(id + '/')) unchecked[name] = group.types;
  }
  for (const auto& [name, types] : unchecked) warn_of_stored_refs(*declared->address, name, types);
  tell_relay(receiver_declared{declared});
  sweep_keys_of(declared->address->home(), shards());
}

receiver_ptr durable_registry::receiver_at(const cell& address) const {
  const std::lock_guard lock{mutex_};
  const auto found = receivers_by_address_.find(&address);
  return found == receivers_by_address_.end() ? nullptr : found->second;
}

receiver_ptr durable_registry::receiver_named(const std::string& id) const {
  const std::lock_guard lock{mutex_};
  const auto found = receivers_.find(id);
  return found == receivers_.end() ? nullptr : found->second;
}

std::shared_ptr<receiver_backlog> durable_registry::backlog_of(core& home, const std::string& id) {
  const std::lock_guard lock{mutex_};
  std::shared_ptr<receiver_backlog>& backlog = backlogs_[id];
  if (!backlog) backlog = std::make_shared<receiver_backlog>(home, id);
  return backlog;
}

bool durable_registry::is_first_hint(std::string_view group) {
  const std::lock_guard lock{mutex_};
  return !hinted_.contains(group) && hinted_.emplace(group).second;
}

}  // namespace coppice::detail
