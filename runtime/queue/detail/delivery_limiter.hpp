// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/attempt_gate.hpp>
#include <coppice/actors/detail/envelope.hpp>
#include <coppice/supervision/spec.hpp>

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace coppice {
struct event_type;
}

/// What the lanes of one queue share on a node: who may hand out the next event.
namespace coppice::detail {

class guard_rules;
class metric_series;
struct schema;

/// A lane is told that it may go on.
struct resume_partition {
  using runtime_only = void;
};

/// The group asks whether the lane's record is still as the lane knows it.
struct check_partition {
  using runtime_only = void;
};

class delivery_limiter {
 public:
  delivery_limiter(cell& group, const queue_spec& how, cell_ptr to, const event_type& what,
                   const schema& fields);
  ~delivery_limiter();

  const queue_spec spec;
  const attempt_gate::slot gate_slot;
  const std::string path;  ///< of the queue
  const cell_ptr consumer;  ///< null: this node only puts
  const event_type& event;
  const schema& own;  ///< of the event in this build
  const std::uint64_t life;  ///< a number of this process, which no other has

  /// Of a lane.
  struct seat {
    cell_ptr who;
    bool waits = false;  ///< for a place
    bool granted = false;  ///< it has one that it has not used yet
    bool rests = false;  ///< until the consumer is back
  };
  enum class entry : std::uint8_t {
    open,
    probe,  ///< the consumer has not been to be had, and this event tells whether it is
    wait,  ///< as many are in hand as may be: the lane is told
    shut  ///< the consumer is not to be had: the lane is told, or looks again at `next_probe`
  };
  /// A lane has an event to hand out. What `open` or `probe` says has a place until `leave`.
  entry enter(seat& s, tick now);
  void leave(tick now, bool well, bool probe, std::uint64_t chance);
  /// A place that was not used.
  void give_back();
  tick next_probe();
  void forget(seat& s);

  /// Lanes that hand out events here: none, if this node is drained, or the queue is paused.
  std::atomic<std::int32_t> open_lanes{0};

  // Of all lanes here.
  std::atomic<std::uint64_t> messages{0}, letters{0};
  metric_series &waiting, &aside, &in_hand, &dead, &paused;
  metric_series &puts, &handled, &failures, &deleted, &refused;

 private:
  /// Gives it to the next in line, whose lane is to be told.
  cell_ptr free_place();
  static void tell(const cell_ptr& who);

  std::mutex guard_;
  const std::unique_ptr<guard_rules> breaker_;
  std::uint32_t used_ = 0;
  std::deque<seat*> line_;
  std::vector<seat*> resting_;
};

}  // namespace coppice::detail
