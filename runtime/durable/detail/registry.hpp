// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/durable/detail/catalog_entry.hpp>
#include <coppice/runtime/durable/detail/receiver.hpp>
#include <coppice/runtime/durable/detail/record_format.hpp>
#include <coppice/runtime/store/detail/shard_set.hpp>
#include <coppice/supervision/groups/detail/key_definition.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coppice {
class system;
}

namespace coppice::detail {

struct group_rows;

class background_work;
class missing_zones;

/// What a group, queue or topic of this build stores.
struct stored_types {
  state_type state{};  ///< empty: it has no state of the program's
  std::vector<schema_use> events{};
  bool is_served = false;  ///< by this node
  std::optional<collection_kind> rows_of{};  ///< set for a journal or table
  key_definitions keys{};  ///< of a keyed group
  /// To requests from other nodes. A record keeps them, but the catalog does not list them.
  std::vector<schema_use> replies{};
};

/// A group of `in_memory` actors.
struct memory_group {
  cell_ptr address;
  const schema* state = nullptr;
  bool has_checkpoints = false;
};

/// The last record of a group that an actor could not read.
struct unreadable_record {
  std::string key, why;
  tick at = 0;
};

/// The durable groups of one actor system, and their way to the store.
class durable_registry {
 public:
  durable_registry();
  static durable_registry& of(core& home);
  /// Whether another process may write this node's records, without telling it: the node has peers,
  /// or its store is shared. Thread-safe.
  static bool has_other_writers(core& home);

  /// Opens the store at the first call, and may throw `bad_result`. The node sets it before it
  /// starts its tree. Null: this system has no store.
  std::function<store::address()> open_store;
  /// Null: the store has no shards. It is set before the first call of `open_store` returns.
  std::shared_ptr<const store::shard_set> sharded;
  /// Whether a shard of the open store is unreachable or full. Set together with `open_store`.
  std::function<bool(std::size_t shard)> is_shard_down;
  /// Sets `open_store`, and lets the clients of durable groups open the store.
  void use_store(core& home, std::function<store::address()> open);
  /// Sets `sharded`, and lets keyed groups see which keys are stalled.
  void use_shards(core& home, std::shared_ptr<const store::shard_set> all);
  /// Opens the store. One without shards counts as a single shard.
  store::shard_set shards() const;
  /// Opens the store, and returns the engine for a durable actor's record and rows.
  store::address store_of(std::string_view record_key) const;
  /// The actor that is told about receivers and outbox rows. Set together with `open_store`.
  cell_ptr relay;
  coppice::system* relay_home = nullptr;
  std::once_flag sweeper_started;
  /// The largest row that the store's engine takes. The node sets it before it starts its tree.
  std::size_t max_value_bytes = std::size_t{9} << 20;
  /// A second process of this node can use the store, as in an overlapping deployment. That is true
  /// of servers, and false of a file that this process has locked.
  std::atomic<bool> is_store_shared{false};
  /// Identifies this process in the records that it commits. Random, because neither node names nor
  /// seeds are unique.
  const std::uint64_t writer_id;
  /// The number of this process's last commit.
  std::atomic<std::uint64_t> last_commit{0};
  std::atomic<std::uint32_t> lookups_ahead{0};  ///< in flight; see `key_lookahead`
  std::atomic<std::size_t> cached_row_bytes{0};  ///< see `row_cache`
  std::atomic<std::uint64_t> erasures{0};  ///< by operators, which the actors may not know yet
  /// Begins at a random number, so ids depend neither on clocks nor on what the store remembers.
  std::atomic<std::uint64_t> last_unique_id{writer_id};
  std::uint64_t unique_id() noexcept { return ++last_unique_id; }
  registered_entries registered;
  std::shared_ptr<missing_zones> zones;  ///< see `missing_zones::of`
  const std::shared_ptr<background_work> background;
  /// For a store in a test, which has no node to keep its catalog. Called by `add`; may be null.
  std::function<void(const std::string& id, const schema& state)> on_group_added;

  // These are thread-safe.
  /// Fails if a group at another path has this id.
  result<void> add(const std::string& id, const std::string& path, stored_types types);
  /// For a queue, after its partitions were added.
  void add_event(const std::string& id, const schema& event);
  /// For a keyed group, after it was added.
  void set_keys(const std::string& id, key_definitions keys);
  /// By id.
  std::map<std::string, stored_types> all_types() const;
  /// The error lists the groups that can be inspected.
  result<state_type> state_type_of(const std::string& id) const;
  void note_unreadable(core& home, const std::string& group, unreadable_record record);
  void note_erased(const std::string& group, const std::string& key);
  /// By group.
  std::map<std::string, unreadable_record> unreadable() const;
  /// The ids of the groups, journals, tables and indexes that can be inspected.
  std::vector<std::string> inspectable_groups() const;

  /// Replaces an earlier group at its path.
  void declare_in_memory(cell& group, const schema& state, bool has_checkpoints);
  /// By path.
  std::map<std::string, memory_group> in_memory_groups() const;

  /// Replaces the group's earlier ones, for the actors that are activated from now on.
  void declare_rows(std::shared_ptr<const group_rows> rows);
  /// Null: there is no such durable group.
  std::shared_ptr<const group_rows> rows_of(std::string_view group) const;
  result<std::shared_ptr<const group_rows>> rows_at(const ref<>& group) const;
  /// `id` is `<group>/<name>`.
  void declare_index(const std::string& id, const ref<>& at);
  /// Empty: there is none.
  ref<> index_named(const std::string& id) const;

  /// Replaces an earlier declaration of the id, and fills in `backlog` and `at`. The first one
  /// warns of refs in the types that were added for the id.
  void declare(const std::string& id, receiver what);
  /// Null: there is none.
  receiver_ptr receiver_at(const cell& address) const;
  receiver_ptr receiver_named(const std::string& id) const;
  std::shared_ptr<receiver_backlog> backlog_of(core& home, const std::string& id);
  /// True at the first call for this group.
  bool is_first_hint(std::string_view group);

  template <class E>
  void tell_relay(E event) const noexcept {
    if (!relay) return;
    auto* const notice = new notice_node<E>{std::move(event), 1};  // it has one incarnation
    if (relay->push(notice) != lane::outcome::put) destroy(notice);
  }

 private:
  struct entry {
    std::string path;
    stored_types types{};
  };

  mutable std::mutex mutex_;
  std::map<std::string, entry> groups_;  ///< by id
  std::map<std::string, std::shared_ptr<const group_rows>, std::less<>> rows_;  ///< by group
  std::map<std::string, ref<>> indexes_;
  std::map<std::string, memory_group> in_memory_;
  std::map<std::string, receiver_ptr> receivers_;  ///< by id
  std::map<const cell*, receiver_ptr> receivers_by_address_;
  std::map<std::string, std::shared_ptr<receiver_backlog>> backlogs_;  ///< by id
  std::map<std::string, unreadable_record> unreadable_;
  std::set<std::string, std::less<>> hinted_;
};

}  // namespace coppice::detail
