// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/supervision/groups/detail/fault_switches.hpp>
#include <coppice/supervision/groups/detail/index_witness.hpp>
#include <coppice/supervision/groups/detail/internal_limits.hpp>
#include <coppice/supervision/groups/detail/reachable_nodes.hpp>
#include <coppice/supervision/groups/detail/serving_builds.hpp>
#include <coppice/supervision/groups/detail/shard_stalls.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace coppice {
class children;
struct group_options;
}// namespace coppice

namespace coppice::detail {

class buffer_budget;
class channel_registry;
class clock_monitor;
class drain_board;
class durable_registry;
class entry_lists;
class group_declarations;
class group_directory;
class local_cluster;
class memory_states;
class mode_registry;
class origin_registry;
class process_registry;
class queue_registry;
class response_window;
class socket_registry;
struct memory_class;
struct memory_setup;

/// The builder of a supervisor that has been added, but has not started.
struct nested_builder {
  std::string path;  ///< of the supervisor
  std::function<void(children&)> build;
};

/// What the groups of one actor system know about the node that runs it. The node fills in the
/// plain members before it starts its tree.
class node_context final : public core::extension {
 public:
  /// Whether a group with this role runs here. An empty role runs everywhere.
  bool has_role(const std::string& role) const;

  // These are thread-safe.
  /// A builder has added a child of this type.
  void note_child(const actor_type& type);
  /// The events of those children that can come from other nodes.
  std::vector<const event_type*> named_events();
  /// One of the registries below, which is created at first use.
  template <class Registry>
  Registry& get_or_create(std::shared_ptr<Registry>& slot) {
    const std::lock_guard lock{mutex_};
    if (!slot) slot = std::make_shared<Registry>();
    return *slot;
  }

  std::optional<std::vector<std::string>> roles;  ///< none: there is no cluster file
  std::size_t nodes = 1;  ///< in the cluster
  std::string node;  ///< this node's name
  /// The last request id that a group here has used. Ids begin above those of the node's earlier
  /// incarnations, which the store knows. Zero: the store has not answered yet.
  std::atomic<std::uint64_t> last_request_id{0};
  /// Opens the store, whose answer sets `last_request_id`. False or null: there is none. It may
  /// throw `bad_result`.
  std::function<bool()> open_request_ids;
  /// The highest term that a singleton has received in this process.
  std::atomic<std::uint64_t> last_term{0};
  /// Whether the store exists already or is configured. Null: it does if it can be opened.
  std::function<bool()> has_store;
  /// Whether this durable actor's shard commits nothing now. Null: the store has no shards. It is
  /// set before the first durable group is added.
  std::function<bool(std::string_view group, std::string_view key)> is_key_stalled;
  /// For groups of `in_memory` actors. Null: this system has neither peers nor a store.
  void (*declare_in_memory)(cell& group, const group_options&, const memory_class&,
                            bool is_singleton) = nullptr;
  std::unique_ptr<memory_states> (*open_memory_states)(memory_setup setup) = nullptr;
  /// Gets the builders of nested supervisors, while a program only describes itself.
  std::vector<nested_builder>* nested_builders = nullptr;
  index_witness index_peers;
  serving_builds builds;
  shard_stalls stalls;
  reachable_nodes reachable;
  /// On a stopping node, the time at which the groups' busy actors have to go. Zero: it is not
  /// stopping.
  std::atomic<tick> must_leave_at{0};
  std::atomic<tick> must_end_at{0};  ///< see `stop_sequence::last_kill`
  /// The singletons that a drain is handing over. Plain keys stop after them.
  std::atomic<std::uint32_t> departing_singletons{0};
  /// A durable actor has lost several version conflicts. `/coppice.groups` resets this.
  std::atomic<bool> has_lost_conflicts{false};
  /// Some node of the cluster has lately lost conflicts, or bypasses or does not hear another.
  std::atomic<bool> may_have_two_owners{false};
  /// Peers of another protocol serve the cluster, so this node must not; see `protocol_conflicts`.
  std::atomic<bool> gives_way{false};
  fault_switches rules;
  internal_limits limits;

 private:
  std::mutex mutex_;
  std::atomic<const actor_type*> last_child_{nullptr};
  std::vector<const event_type*> named_events_;

 public:
  // Last, because destroying the addresses in them may use the members above.
  std::shared_ptr<durable_registry> durable;
  std::shared_ptr<queue_registry> queues;
  std::shared_ptr<mode_registry> modes;
  std::shared_ptr<clock_monitor> clocks;
  std::shared_ptr<process_registry> processes;
  std::shared_ptr<response_window> responses;
  std::shared_ptr<origin_registry> origins;
  std::shared_ptr<drain_board> drains;
  std::shared_ptr<socket_registry> sockets;
  std::shared_ptr<channel_registry> channels;
  std::shared_ptr<buffer_budget> buffers;
  std::shared_ptr<group_declarations> declarations;
  std::shared_ptr<group_directory> groups;
  std::shared_ptr<entry_lists> entries;
  std::shared_ptr<local_cluster> cluster;
};

node_context& create_context(core& home);

/// Any thread.
inline node_context& context_of(core& home) {
  core::extension* const existing = home.upper_layers.load(std::memory_order_acquire);
  return existing ? static_cast<node_context&>(*existing) : create_context(home);
}
inline node_context& context_of(const cell& here) { return context_of(here.home()); }

}  // namespace coppice::detail
