// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/system.hpp>
#include <coppice/runtime/cluster/detail/group_event.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

/// `cluster::group`. A client is an actor that learns a group's kind from the nodes' announcements.
/// It then starts the router that a node without the group's role has, and forwards to it.
namespace coppice::detail {

/// How a group's messages are routed. Sent between nodes, so values may only be appended.
enum class group_kind : std::uint8_t {
  unknown,  ///< no peer has announced the group
  replicas,
  keyed,
  durable_keyed,
  singleton,
  durable_singleton,
  other,  ///< a queue, a topic or a feed
  channel,
};

/// What `/coppice.groups` knows of a group that a client calls.
struct group_finding {
  bool is_announced = false;  ///< by a peer
  group_kind kind = group_kind::unknown;
  cell_ptr router{};  ///< the client's own, or the group in this node's tree; it has the peers

  bool operator==(const group_finding&) const = default;
};

/// Registers a client with `/coppice.groups`, which calls `tell` with each change.
struct group_wanted {
  std::string path;
  std::string router_path;
  std::function<void(const group_finding&)> tell;
};

class client_events;
class stop_sequence;

/// A node's clients. There is one for each path, because a durable actor deduplicates the requests
/// of a node as one sequence. Thread-safe.
class group_clients {
 public:
  static constexpr std::size_t capacity = 1'000;

  result<cell_ptr> get(system& home, const std::string& path,
                       const std::vector<group_event>& events);
  /// Begins the step `stop_clients`.
  void stop(const stop_sequence& node_stop);
  bool have_stopped();

 private:
  struct entry {
    cell_ptr actor;
    std::shared_ptr<client_events> events;
  };
  std::mutex mutex_;
  std::map<std::string, entry> all_;
};

}  // namespace coppice::detail
