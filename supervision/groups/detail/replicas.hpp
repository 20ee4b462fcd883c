// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/hand_over_events.hpp>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

/// A group: several actors of one class behind one address, see `children::replicas`.
///
/// The group supervises its replicas and routes events to them.
namespace coppice::detail {

struct group_members;

/// The same group on another node.
struct group_peer {
  std::uint32_t node;  ///< a unique index, less than `max_nodes_per_group`
  ref<> group;
  std::uint32_t copies;
  bool near = false;  ///< in the same zone
  bool degraded = false;  ///< suspect or not ready: used only if no other node is available
  std::uint32_t max_copies = 0;  ///< that it can grow to; 0: it has a fixed size
};
inline constexpr std::uint32_t max_nodes_per_group =
    256;  // the maximum number of nodes in a cluster

/// Whether a node may run a group's actors. Unless it may, its peers get the requests.
enum class group_hold : std::uint8_t {
  none,
  undecided,  ///< without a peer, requests wait
  held_back  ///< without a peer, requests are refused
};

/// Sent by a node's group registry, the actor `/coppice.groups`, to each local group. Lists the
/// other nodes that run the group.
struct group_peers {
  std::vector<group_peer> all;
  bool leaving = false;  ///< this node is drained, so other nodes should take the work
  std::uint32_t drained = 0;  ///< the number of drained nodes that also run the group
  bool wrong_store = false;  ///< this node's store is not the cluster's
  group_hold hold = group_hold::none;
  std::shared_ptr<const group_members> members{};  ///< null for a feed
  static constexpr auto priority = never_shed;
  using reply = done;
};

/// Requests that were in flight to a node when it was lost, and that another node has answered.
struct group_failover {
  std::uint32_t asks = 0;
  std::chrono::microseconds slowest{0};  ///< from a request's return to its reply
  std::chrono::milliseconds ago{0};
};
struct group_state {
  std::uint32_t copies = 0, running = 0;
  std::uint32_t in_hand = 0;  ///< requests in flight at local replicas
  std::uint32_t elsewhere = 0;  ///< requests in flight at other nodes
  std::uint32_t waiting = 0;  ///< requests that wait for a free replica
  group_failover last{};
  std::uint64_t sent_again = 0;  ///< requests retried after a node was lost
  std::optional<std::uint32_t> wanted{};  ///< replicas that the load needs; see `max_in_flight`
  bool is_singleton = false;
  std::uint32_t staying = 0;  ///< keys that another node owns, and that have not left yet
  std::vector<std::string> staying_examples{};  ///< such as "'k7' owes a reply"
};
struct get_group_state {
  static constexpr auto priority = never_shed;
  using reply = group_state;
};
using group_ref = ref<group_peers, get_group_state>;

/// Registers a group with the group registry.
struct group_opened {
  group_ref who;
  std::uint32_t copies;
  bool durable = false;
  bool singleton = false;
  bool queue = false;
  std::uint32_t max_copies = 0;
  std::uint32_t rank = 0;
};
/// A pool has grown or shrunk.
struct group_resized {
  group_ref who;
  std::uint32_t copies;
};
/// Sent on a drained node once the group has no requests from other nodes in flight.
struct group_emptied {
  group_ref who;
};

template <template <class...> class List>
struct with_more {
  template <class... Es>
  using type =
      List<Es..., group_peers, interleaved<get_group_state>, placement_check, transfer_page>;
};

using replica_maker = std::function<child_maker()>;
struct pool_setup {
  group_options spec;  ///< with `replicas` and `max_replicas` as they apply to this node
  replica_maker make_replica;  ///< for those beyond `replicas`
};

class group final : public supervisor {
 public:
  template <template <class...> class List>
  using events = supervisor::events<with_more<List>::template type>;

  group(const supervisor_place& where, builder build, const pool_setup& options);
  ~group();

  using supervisor::on;
  void on(start_child_call call, reply_slot<child_address> slot);
  done on(group_peers&& elsewhere);
  group_state on(const get_group_state&);
  host_report on(const placement_check& check);
  result<transfer_receipt> on(const transfer_page& page);
  void child_report(control_node& report);

  /// Routes an event to the replicas.
  dispatch_result take(node* x);

 private:
  class replica_set;
  class router;
  const std::unique_ptr<router> router_;
};

dispatch_result dispatch_to_group(void* object, node* x, cell& here);
template <>
inline constexpr dispatch_function dispatch_of<group> = &dispatch_to_group;

/// The events that a group accepts: its replicas' `Es`, and a supervisor's.
template <class... Es>
struct group_events {
  static dispatch_result dispatch(void* object, node* x, cell& here) {
    const event_type* const event = x->type->event;
    if (x->type->counted() && ((is_same_event(event, event_type_of<bare_t<Es>>)) || ...))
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
  static_assert(
      !goes_to_all<E>() || !request_event<E>,
      "coppice: an event that is broadcast to all replicas of a group cannot have a reply");
  static_assert(
      !goes_to_all<E>() || std::is_copy_constructible_v<E>,
      "coppice: an event that is broadcast to all replicas of a group must be copy-constructible");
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
