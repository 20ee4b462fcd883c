// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/detail/state_watcher.hpp>
#include <coppice/supervision/groups/detail/hand_over_events.hpp>
#include <coppice/supervision/groups/detail/key_definition.hpp>
#include <coppice/supervision/groups/detail/state_codec.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>

namespace coppice::detail {

struct kept_state;
struct memory_place;
struct state_view;

/// One constant for each `in_memory` class.
struct memory_class {
  state_type (*type)();
  key_definitions (*keys)();
  state_codec (*codec)(void* state);
  /// A state on the heap, moved out of `from`. Null: the default state.
  std::shared_ptr<void> (*create)(void* from);
  void (*move)(void* to, void* from);
  std::span<const moving_codec> events;
};

/// Has a key's state during one incarnation of its actor: takes it from the key's `memory_place`,
/// tells the group of changes, and puts it back. It runs on the actor's thread.
class memory_keeper final : state_watcher {
 public:
  using saver = std::function<void(const state_view&)>;

  memory_keeper(cell& here, void* state);
  memory_keeper(const memory_keeper&) = delete;
  memory_keeper& operator=(const memory_keeper&) = delete;
  ~memory_keeper();

  void on_change() {
    if (!is_change_known_) [[unlikely]]
      note_change();
  }
  void on_erase();
  const std::string& key() const noexcept;
  std::uint64_t recoveries() const noexcept;

  /// False: the group has to provide the state first.
  bool take_state();
  task<> await_state();
  void restore_timers();

  // The group posts these.
  /// The place has another state, or none any more.
  void on_replaced();
  /// Fails the start, if that waits for a state.
  void on_refused(const cause_ptr& why) const;
  /// Calls `save` between two turns. False: that is later, because a handler is waiting.
  bool save_between_turns(saver save);

 private:
  struct gate;

  void note_change();
  void report_change() noexcept;
  void on_timers_changed() noexcept override;
  void on_turn_end() noexcept override;
  void on_finish(bool has_failed) noexcept override;

  cell& here_;
  memory_place& place_;
  void* const state_;
  const std::unique_ptr<kept_state> own_;  ///< without the object, which is `state_`
  saver saver_;
  gate* gate_ = nullptr;
  std::uint64_t generation_ = 0;  ///< the place's, when the state was taken
  bool has_state_ = false, has_failed_ = false;
  bool is_reported_ = false;  ///< the group knows of a change since the last checkpoint
  bool is_change_known_ = false;  ///< a further change needs no action
};

}  // namespace coppice::detail
