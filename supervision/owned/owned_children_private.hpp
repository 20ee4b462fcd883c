// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/supervision/child_reporter_private.hpp>
#include <coppice/supervision/detail/child_deadlines.hpp>
#include <coppice/supervision/detail/id_index.hpp>
#include <coppice/supervision/owned/owned_depth_private.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

/// Supervises the owned children of one address, by the `decision` of a dynamic supervisor. It is
/// not an actor: the owner and its children call it under a mutex. A child therefore starts,
/// restarts and ends without waking its owner, and also while the owner is busy.
class owned_children final : public ownership {
 public:
  static constexpr std::uint32_t max_children = 1'000'000;

  explicit owned_children(cell& owner);
  /// Null: the actor has never spawned a child.
  static owned_children* of(const cell& owner) noexcept {
    return static_cast<owned_children*>(owner.find_ownership());
  }

  bool on_report(cell& child, report_kind kind, exit_reason why) noexcept override;
  void on_wake(tick now) noexcept override;
  bool end_children(bool kills) noexcept override;

  // ---- for the owner; see spawn_child.hpp -------------------------------------------------------
  /// Creates the object at the first call. Fails if `owner` may not spawn a child now.
  static result<owned_children*> for_spawning(cell& owner);
  std::string next_free_number();
  result<void> check_spec(const child_options& spec) const;
  /// Whether the id is free and the limits allow a child. `is_named`: the id is not from
  /// `next_free_number`.
  result<void> check_place(const std::string& id, bool is_named);
  /// Makes a child's cell, which the caller must pass to `start` or to `end_addresses`.
  result<cell_ptr> make(const child_options& spec, bool is_named, const actor_type& type,
                        factory_ref made_by);
  void start(const cell_ptr& made, const child_options& spec, bool is_named);
  /// Ends the address of a child that is down, and those of its subtree.
  static void end_addresses(cell& child, const exit_reason& why);
  cell_ptr find(std::string_view id);
  std::vector<cell_ptr> of_class(const actor_type& type);
  bool stop(std::string_view id);

  // ---- any thread: owned_calls.cpp --------------------------------------------------------------
  /// The actor that answers a supervisor's calls, which is started at first use and has the owner's
  /// path. Empty unless `is_open`.
  supervisor_ref agent();
  child_list list();
  /// A child for which the ending owner still waits. Empty: the owner is not waiting.
  cell_ptr awaited_child();

 private:
  class agent_actor;

  static constexpr std::uint64_t spawns_per_batch = 64;

  /// The children of one incarnation of the owner.
  struct generation {
    generation(const supervisor_spec& spec, std::uint64_t chance);

    decision rules;
    decision::actions actions;
    std::vector<cell_ptr> cells;  ///< by `child_index`
    id_index ids;  ///< a child that is leaving and its successor have the same id
    std::vector<bool> was_stopped;  ///< by `child_index`, up to the last such child
    std::uint32_t successors = 0;  ///< that wait for the end of their predecessors
    child_deadlines deadlines;
    std::multimap<child_index, reply_slot<done>> terminations;
    cell_ptr agent;
  };

  /// Holds the mutex, and raises stop tokens once it has released it. With `ends_batch` it first
  /// applies the `batched_` reports, so that the caller cannot tell that they have waited.
  class access {
   public:
    explicit access(owned_children& to, bool ends_batch = true);
    ~access();
    access(const access&) = delete;
    access& operator=(const access&) = delete;

    std::vector<std::stop_source> stops;
    const cell* reporter = nullptr;  ///< the child that is reporting
    bool is_reporter_removed = false;
    node* applied = nullptr;  ///< reports, which may hold the last references to their children

   private:
    std::mutex& mutex_;
  };

  // These need the mutex, and all but the first two a generation.
  void open();
  child_index index_of(std::string_view id, bool leaving) const;
  void close();
  bool is_leaving(child_index child) const;
  bool is_successor(child_index child) const;
  void stop_at(child_index child, access& locked);
  void apply_report(cell& child, report_kind kind, std::uint32_t incarnation, exit_reason&& why,
                    access& locked);
  void apply_batch(node* first, access& locked);
  void next_batch(access& locked);
  void apply(access& locked);
  void carry_out(action& a, access& locked);
  void remove(const action& a, access& locked);
  void escalate(const exit_reason& why);
  void tell_changes();
  void watch_deadlines();
  cell& running_agent();
  child_reporter reporter() const { return {current_->rules, owner_, scope_}; }
  std::chrono::milliseconds now() const noexcept { return std::chrono::milliseconds{owner_.now()}; }

  /// While a handler spawns many children, their starts and normal ends wait here for the owner,
  /// which is faster than competing for the mutex. At all other times the list is closed.
  system_list batched_;
  cell& owner_;
  const bool may_block_;  ///< the owner has its own thread
  supervision_scope* scope_ = nullptr;  ///< the root's cell keeps it; null outside a tree
  owned_depth depth_;  ///< of the owner
  // Only the owner uses these two.
  std::uint64_t last_number_ = 0;
  bool has_named_number_ = false;  ///< the owner has chosen a number as an id itself

  std::atomic<bool> is_batching_{false};  ///< written under the mutex
  std::atomic<tick> wake_at_{0};  ///< zero: no wake is scheduled
  std::mutex mutex_;
  wake_handle wake_;  ///< for `wake_at_`
  std::unique_ptr<generation> current_;  ///< null unless `is_open`
};

}  // namespace coppice::detail
