// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/detail/channel_event.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace coppice::detail {

/// The losses of one channel on the way to one process. That peer learns of them from a mark on the
/// next event, or from this node's announcement if no event follows. Thread-safe.
class peer_gaps {
 public:
  void add() noexcept { ++count_; }
  /// Whether the next event needs the mark. If that event is lost too, `add` is called again.
  bool take_mark() noexcept { return confirm(count_); }
  /// A number that rises if the peer has to be told. `is_idle`: no older event waits for the peer,
  /// which the announcement would overtake. Calls must not overlap.
  std::uint64_t announce(bool is_idle) noexcept;
  /// The peer knows of so many losses. False: that is not new.
  bool confirm(std::uint64_t count) noexcept;

  std::atomic<std::size_t> waiting_bytes{0};  ///< of the copies that its session has not taken

 private:
  std::atomic<std::uint64_t> count_{0}, told_{0};
  std::uint64_t announced_ = 0;
};

/// The same channel on the other nodes. Thread-safe.
class channel_peers {
 public:
  struct peer {
    std::string incarnation;
    cell_ptr feed;  ///< null: it gets no events now
    std::shared_ptr<peer_gaps> gaps{};
  };
  using by_node = std::map<std::string, peer>;

  /// Sets the peers that get events, whose `gaps` it fills in.
  void set(by_node reachable);
  std::shared_ptr<const by_node> all() const;
  /// Sends one copy to each peer, marked as forwarded. While the waiting copies exceed
  /// `max_bytes`, the peers with more than their share lose the event.
  void forward(const channel_event_type& type, const void* event, std::size_t max_bytes) const;
  /// An event was lost before it was forwarded.
  void add_gap() const;

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const by_node> all_ = std::make_shared<by_node>();
};

}  // namespace coppice::detail
