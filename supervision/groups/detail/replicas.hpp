// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/detail/supervisor.hpp>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <type_traits>
#include <vector>

/// A group: several actors of one class behind one address, see `children::replicas`.
///
/// It is the supervisor of its copies, and takes their events besides.
namespace coppice::detail {

/// The same group on another node.
struct group_place {
  std::uint32_t node;  ///< a number of its own; less than `most_places`
  ref<> group;
  std::uint32_t copies;
  bool near = false;  ///< in the same zone
  bool doubtful = false;  ///< suspect, or not ready: asked if no other can be
  std::string name{};  ///< of the node
};
inline constexpr std::uint32_t most_places = 256;  // the nodes of a cluster

/// What the register of a node, the actor `/coppice.groups`, tells each group there: at which other
/// nodes it runs.
struct group_places {
  std::vector<group_place> all;
  bool leaving = false;  ///< this node is drained: others shall work
  std::uint32_t drained = 0;  ///< nodes that run it too, and are
  bool ready = true;  ///< this node; else others prefer not to ask it
  /// The group cannot work on this node: it has no store, or its singleton does not start here.
  bool withdrawn = false;
  bool wrong_store = false;  ///< this node's store is not the cluster's
  using reply = done;
};

/// Asks that had been in flight to a node when it was lost, and that another one has answered.
struct group_failover {
  std::uint32_t asks = 0;
  std::chrono::microseconds slowest{0};  ///< from coming back until it was answered
  std::chrono::milliseconds ago{0};
};
struct group_state {
  std::uint32_t copies = 0, running = 0;
  std::uint32_t in_hand = 0;  ///< asks that the copies have
  std::uint32_t elsewhere = 0;  ///< asks that other nodes have
  std::uint32_t waiting = 0;  ///< asks for which no copy is free
  group_failover last{};
  std::uint64_t sent_again = 0;  ///< asks, after a node was lost
};
struct look_at_group {
  using reply = group_state;
};
using group_ref = ref<group_places, look_at_group>;

/// Told to the register.
struct group_opened {
  group_ref who;
  std::uint32_t copies;
  bool durable = false;
  bool singleton = false;
  bool queue = false;
};
/// The outcome of an attempt to start a singleton on this node.
struct singleton_start {
  group_ref who;
  bool failed;
};
/// While it is drained: it has nothing in hand that other nodes have asked.
struct group_emptied {
  group_ref who;
};

template <template <class...> class List>
struct with_more {
  template <class... Es>
  using type = List<Es..., group_places, interleaved<look_at_group>>;
};

class group final : public supervisor {
 public:
  template <template <class...> class List>
  using events = supervisor::events<with_more<List>::template type>;

  /// `in_hand`: asks that a copy is given at a time; zero: any number.
  group(const supervisor_place& where, builder build, std::uint32_t copies, std::uint32_t in_hand);
  ~group();

  using supervisor::on;
  void on(start_child_call call, reply_slot<child_address> slot);
  done on(group_places&& elsewhere);
  group_state on(const look_at_group&);
  void child_report(control_node& report);

  /// Passes on an event of the copies.
  dispatch_result take(node* x);

 private:
  class desk;
  friend class desk;
  const std::unique_ptr<desk> desk_;
};

/// The events of a group of actors that list `Es`: theirs, and a supervisor's.
template <class... Es>
struct group_events {
  static dispatch_result dispatch(void* object, node* x, cell& here) {
    const event_type* const event = x->type->event;
    if (x->type->counted() && ((event == &event_type_of<bare_t<Es>>) || ...))
      return static_cast<group*>(object)->take(x);
    return actor_type_of<group>.dispatch(object, x, here);
  }
  static constexpr auto table = [] {
    const auto calls = actor_type_of<group>.events;
    std::array<const event_type*, sizeof...(Es) + actor_type_of<group>.events.size()> all{
        &event_type_of<bare_t<Es>>...};
    for (std::size_t i = 0; i < calls.size(); ++i) all[sizeof...(Es) + i] = calls[i];
    return all;
  }();
};

template <class E>
consteval bool check_to_all() {
  static_assert(!goes_to_all<E>() || !request_event<E>,
                "coppice: an event that goes to all copies of a group has no reply: there would be "
                "several");
  static_assert(!goes_to_all<E>() || std::is_copy_constructible_v<E>,
                "coppice: an event that goes to all copies of a group is copied; this one cannot "
                "be");
  return true;
}
template <class... Es>
struct group_words {
  static constexpr bool are_right = (check_to_all<bare_t<Es>>() && ...);
};

template <class T>
constexpr actor_type describe_group() {
  using table = typename T::template events<group_events>;
  actor_type t = actor_type_of<group>;
  t.name = actor_type_of<T>.name;
  t.dispatch = &table::dispatch;
  t.events = table::table;
  t.forwards = true;
  return t;
}
template <class T>
inline constexpr actor_type group_type_of = describe_group<T>();

}  // namespace coppice::detail
