// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include <coppice/actors/detail/envelope.hpp>
#include <coppice/actors/exit_reason.hpp>

/// The constant records through which a cell constructs and calls an actor of any class.
namespace coppice::detail {

class cell;
struct control_node;
struct state_place;
struct timer_key;

/// What a dispatch did with the envelope.
enum class dispatch_result : std::uint8_t { done, kept, unknown };

/// What is different of a cell that represents an actor on another node: it handles every envelope
/// itself, end notices, exit signals and credits among them, and passes them on.
struct proxy_type {
  std::string (*path)(const void* factory);
  /// `watch`, `unwatch`, `link`, `unlink` and `signal`, which are meant for the other actor.
  void (*control)(void* object, control_node& c);
};

struct process_usage {
  std::uint32_t pid = 0;  ///< 0: no process is running
  std::uint64_t memory_bytes = 0;
};

/// One constant per actor class.
struct actor_type {
  std::string_view name;
  std::size_t size;
  std::size_t align;
  void (*destroy)(void* object) noexcept;
  dispatch_result (*dispatch)(void* object, node* x, cell& here);
  std::span<const event_type* const> events;  ///< that it accepts
  bool (*is_interleaved)(const event_type* event) noexcept;  ///< null: none is
  void (*started)(void* object, cell& here);                 ///< null: nothing to do
  void (*stopping)(void* object, cell& here, const exit_reason& why);  ///< null likewise
  /// A supervisor's: one of its children has started, failed to, or ended. Null for others.
  void (*child_report)(void* object, control_node& report);
  /// A supervisor's: it is killed while it stops. Otherwise `stopping` is told `killed`, so that
  /// a supervisor never leaves a child behind.
  void (*killed)(void* object);
  const proxy_type* proxy;  ///< null: it is the actor itself
  bool forwards;  ///< a group or a guard: taking a request is not the start of its handler
  bool durable;  ///< a group of durable actors, a queue or a topic
  bool keyed;  ///< a group with an actor for each key, which can fail independently
  bool guards_keys;  ///< a guard in front of such a group
  bool routes_keys;  ///< a keyed group of any kind, also that of a singleton or a queue
  /// Whether the actor asks the `message_screen` itself, right before the handler. Null: never.
  bool (*screens_itself)(const event_type* event) noexcept;
  process_usage (*process)(const cell& here);  ///< any thread; null: the actor owns no process
  /// The messages that count as work for a backoff. Null: all that were handled.
  std::uint64_t (*served)(const cell& here);
  /// Takes each counted message on its sender's thread, if the cell's capacity is 0. May be null.
  void (*redirect)(const cell& here, node* x);
  /// Takes each timer that fires, instead of the mailbox. May be null.
  void (*redirect_timer)(const cell& here, timer_key key, const event_type* event);
  bool is_isolated;  ///< another cell represents it, and reports its crashes
  const type_id* id;  ///< of the class with the handlers, also for its keyed group; may be null
  /// Passes a new label on to the cell that represents this one. May be null.
  void (*redirect_label)(const cell& here, std::string_view text);

  bool is_same_class(const actor_type& other) const noexcept {
    return this == &other || (id && other.id && id != other.id &&
                              routes_keys == other.routes_keys && is_same_type(*id, *other.id));
  }
};

/// One constant per actor class and constructor signature: how an incarnation is made, afresh
/// each time, from arguments kept in the cell.
struct factory_type {
  std::size_t size;
  std::size_t align;
  void (*construct)(const void* factory, void* where);
  void (*move)(void* from, void* to) noexcept;  ///< move-construct
  void (*destroy)(void* factory) noexcept;
  /// The same as `construct`, for an address with one incarnation. Null: there is no other way.
  void (*construct_once)(void* factory, void* where) = nullptr;
  /// No incarnation will follow soon: puts the events that were kept for one back into the mailbox,
  /// which is about to be dropped. `final`: the address ends. Null: nothing is kept.
  void (*return_events)(const void* factory, cell& here, bool final) noexcept = nullptr;
  /// Whether a one-way event has left the mailbox, but may have to be handled again. Only on the
  /// thread that runs the cell. Null: never.
  bool (*has_uncommitted_events)(const void* factory) noexcept = nullptr;
  /// Of an `in_memory` actor. Null for all others.
  state_place* (*place)(const void* factory) noexcept = nullptr;
};

/// Which factory, and where it is now; the cell that is made of it moves it.
struct factory_ref {
  const factory_type* type;
  void* object;
};

}  // namespace coppice::detail
