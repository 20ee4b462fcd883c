// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/actors/detail/timer_queue.hpp>
#include <coppice/supervision/groups/detail/memory_keeper.hpp>
#include <coppice/supervision/groups/key_problems_private.hpp>

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

/// The states of a group of `in_memory` actors; see docs/internals/in-memory.md.
namespace coppice::detail {

class memory_states;
class unknown_fields;

/// What a checkpoint or a transfer is made of. It owns nothing.
struct state_view {
  void* object = nullptr;  ///< null: the key has no state
  const unknown_fields* preserved = nullptr;
  std::uint64_t recoveries = 0;
  std::vector<moving_timer> timers{};
};

/// A key's state and timers while no actor has them.
struct kept_state {
  kept_state() = default;
  kept_state(const kept_state&) = delete;
  kept_state& operator=(const kept_state&) = delete;
  ~kept_state();
  void swap(kept_state& other) noexcept;
  state_view view() const { return {object.get(), preserved.get(), recoveries, timers}; }

  std::shared_ptr<void> object;  ///< null: it was never changed, or is erased
  std::shared_ptr<const unknown_fields> preserved;
  std::uint64_t recoveries = 0;
  std::vector<moving_timer> timers;  ///< with their events
};

/// Where the group and the incarnations of one key's actor exchange its state.
struct memory_place : state_place {
  memory_place(std::string its_key, memory_states& in);

  /// Runs `f(keeper)` on the actor's thread, unless the incarnation ends first. Under the mutex.
  template <class F>
  void post_to_keeper(F f) const {
    if (keeper) actor->post([to = keeper, body = std::move(f)] { body(*to); });
  }
  /// Runs `f(states, place)` on the group's thread, unless the group ends first.
  template <class F>
  void post_to_group(F f) {
    group.post([kept = self.lock(), body = std::move(f)] { body(*kept->states, *kept); });
  }

  std::weak_ptr<memory_place> self;
  const std::string key;
  const memory_class& of;
  const incarnation_ref group;
  memory_states* const states;  ///< only on the group's thread
  const bool has_checkpoints;
  const bool starts_empty;  ///< without `waiting`; otherwise the actor asks the group

  std::mutex mutex;
  std::unique_ptr<kept_state> waiting;  ///< for the next start or the transfer
  std::uint64_t generation = 0;  ///< rises when the group replaces the state
  memory_keeper* keeper = nullptr;  ///< of the current incarnation
  std::optional<incarnation_ref> actor;
  bool is_taken = false, is_changed = false;  ///< by that incarnation, and not erased

  // Only on the group's thread.
  bool is_awaited = false;  ///< by a starting actor
  bool is_sent = false;  ///< another node may have the state
  bool is_too_large = false, is_abandoned = false;  ///< for the transfer
};

/// What the states need of their group.
class memory_host {
 public:
  virtual ~memory_host() = default;
  /// Also if that actor has ended, and its transfer has not.
  virtual bool has_actor(const std::string& key) const = 0;
  /// Whether the key belongs on this node now, and runs nowhere.
  virtual bool is_vacant(const std::string& key) = 0;
  virtual void start(const std::string& key) = 0;
  /// The number of nodes that this one reaches, including itself.
  virtual std::uint32_t reach() const = 0;
  virtual bool reaches(const std::string& node) const = 0;
};

struct memory_setup {
  cell& group;
  const memory_class& of;
  std::unique_ptr<memory_host> host;
  tick checkpoint_ms = 0;  ///< zero: there are none
  tick shutdown_ms = 0;  ///< of the actors
  bool is_singleton = false;
};

error no_store_for_checkpoints(const cell& group);

/// The places of one group on one node. It runs on the group's thread. This class suffices without
/// peers and checkpoints; runtime/durable/memory/ adds the encoding and the store.
class memory_states {
 public:
  explicit memory_states(memory_setup from);
  memory_states(const memory_states&) = delete;
  memory_states& operator=(const memory_states&) = delete;
  virtual ~memory_states();

  /// For an actor that is about to be created.
  std::shared_ptr<memory_place> place_for_actor(const std::string& key);
  bool has_state(const std::string& key) const;
  /// Whether the key has a state, or a checkpoint to delete, so its actor must not be passivated.
  bool holds(const std::string& key) const;
  /// Whether its successor would get a state or timers.
  bool has_cargo(const std::string& key) const;
  /// The key has neither an actor nor a transfer any more.
  void drop(const std::string& key);
  /// While the singleton's former node has its state, the singleton does not start without one.
  void await_predecessor(bool on);

  // Transfers.
  /// Adds the key's state to its start.
  void pack(transfer_item& start, ref_port& refs);
  /// The error says why this node cannot take the state.
  result<void> unpack(const transfer_item& start, ref_port& refs);
  /// The state that was packed has not arrived.
  void on_unsent(const std::string& key, bool is_too_large = false);
  /// The successor's node cannot take it. `must_go`: the key then moves without it.
  void on_refused(const std::string& key, const std::string& why, bool must_go);
  /// The key belongs on this node again, or makes a new attempt to leave.
  void forget_refusal(const std::string& key) { stranded_->remove(key); }

  // From the keepers.
  void on_awaited(memory_place& place);
  virtual void on_changed(memory_place&) {}
  /// `is_kept`: the incarnation has not lost the state.
  virtual void on_released(memory_place&, bool /*is_kept*/) {}

  // These do nothing without checkpoints.
  /// Starts the keys that have a checkpoint, belong on this node and run nowhere.
  virtual void recover() {}
  /// Another process may have written this key's record, or any record.
  virtual void check(const std::string&) {}
  virtual void check_all() {}
  /// Writes the last checkpoints, once the group's actors have ended.
  virtual task<> flush() { co_return; }
  virtual void cancel_flush() {}

 protected:
  friend struct memory_place;

  std::shared_ptr<memory_place> place_of(const std::string& key);
  void log_error(std::string_view text, const std::string& key, std::string_view why) const;
  /// An actor that has another state restarts. Null: its next start asks for one.
  static void offer(memory_place& place, std::unique_ptr<kept_state> state);
  /// Fails the start that waits for a state.
  static void refuse(memory_place& place, const cause_ptr& why);

  virtual void provide(memory_place& place);
  virtual result<std::vector<std::byte>> encode(memory_place& place, const state_view& state,
                                                ref_port& refs);
  /// Offers the decoded state, unless the key has a better one. `is_taken`: its actor has started.
  virtual result<void> decode(const std::string& key, std::span<const std::byte> bytes,
                              ref_port& refs, bool is_taken);
  /// Whether the store has a state for the key, or is about to get a change.
  virtual bool is_stored(const std::string&) const { return false; }
  virtual void on_back(memory_place&) {}
  virtual void on_dropped(memory_place&) {}

  const memory_setup setup_;
  cell& group_;

 private:
  memory_place* find(const std::string& key) const;

  std::unordered_map<std::string, std::shared_ptr<memory_place>> places_;
  const std::shared_ptr<key_problems> stranded_;
  bool awaits_predecessor_ = false;
};

}  // namespace coppice::detail
