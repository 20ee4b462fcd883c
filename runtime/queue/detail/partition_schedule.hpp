// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/queue/detail/delivery_window.hpp>

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>

/// Decides which event of a partition is delivered next. Pure.
namespace coppice::detail {

/// Tracks each event's number, key hash and due time. Events with the same key are delivered one
/// after another, also across failures, and do not block other keys.
///
/// The oldest deliverable event goes first, because consecutive events share a block. That order
/// alone would let the backlogs of slow keys starve all later events. Keys and receivers therefore
/// also take turns: once in each `turn_interval`, the one that has waited longest goes first.
class partition_schedule {
 public:
  /// The key hash of events without a key, which never wait for another event.
  static constexpr std::uint32_t no_key = 0;
  /// The receiver of events that are not in an inbox.
  static constexpr std::uint32_t no_receiver = 0;
  static constexpr tick turn_interval = 20;
  static constexpr std::uint16_t max_followers = 63, streak_per_follower = 8;

  struct event {
    std::uint32_t key;
    std::uint32_t born = 0;  ///< in seconds since 1970
    tick due : 48 = 0;  ///< the earliest time for a retry; 0: it has never failed
    std::uint16_t sender = 0;  ///< the lowest bits of a `sender_hash`, for operators' searches
    std::uint32_t receiver = no_receiver;  ///< the hash of the receiving actor's key
    bool is_fresh = false;  ///< it has been deliverable since it was added, and was never taken
    bool is_following = false;  ///< it is in flight, although an earlier event has its key
    std::uint16_t streak = 0;  ///< how many events with its key have just ended without a setback
    std::uint64_t next = 0;  ///< the next event with the same key; 0: there is none
  };

  /// `takes_turns` false: the oldest event always goes first.
  explicit partition_schedule(bool takes_turns = true) noexcept : takes_turns_(takes_turns) {}
  partition_schedule(const partition_schedule&) = delete;
  partition_schedule& operator=(const partition_schedule&) = delete;

  /// Events must be added in ascending order.
  void add(std::uint64_t number, std::uint32_t key, tick due = 0, std::uint32_t born = 0,
           std::uint32_t receiver = no_receiver, std::uint16_t sender = 0);
  /// A receiver with this many events in flight gets no further one. At least 1.
  void limit_receivers(std::uint32_t share) noexcept { share_ = share; }
  /// The event that `take` would return. At the time 0 it is the oldest deliverable one.
  std::optional<std::uint64_t> peek(tick now);
  /// The next deliverable event. It is in flight until `end`, `retry_at`, `give_back` or `suspend`.
  std::optional<std::uint64_t> take(tick now);

  /// Takes an event out of turn, even behind others with its key. Its only possible outcome is
  /// `end`. False: it is in flight or suspended.
  bool take_out(std::uint64_t number);

  /// How many events may follow this one, which was just taken, before it has an outcome. Runs grow
  /// slowly, and shrink after a failure or a refusal.
  std::uint32_t run_length(std::uint64_t number) const noexcept;
  /// The event that may follow this one, which is in flight; 0: there is none.
  std::uint64_t follower_of(std::uint64_t number) const noexcept;
  /// While the event `is_following`, its only possible outcome is `give_back`.
  void take_follower(std::uint64_t number);
  void on_failure(std::uint64_t number) { all_.at(number).streak = 0; }
  /// Null: there is none.
  const event* find(std::uint64_t number) const noexcept;
  const event* oldest() const noexcept { return all_.empty() ? nullptr : &all_.begin()->second; }
  const std::map<std::uint64_t, event>& events() const noexcept { return all_; }
  /// The newest event with this key; 0: there is none.
  std::uint64_t last_of(std::uint32_t key) const noexcept;
  /// The highest number below `number`; 0: there is none.
  std::uint64_t before(std::uint64_t number) const noexcept;
  /// The lowest number that is not below `number`.
  std::optional<std::uint64_t> from(std::uint64_t number) const noexcept;
  /// The event was handled or has become a dead letter.
  void end(std::uint64_t number);
  /// The delivery has failed, and the event awaits a retry at `due`.
  void retry_at(std::uint64_t number, tick due);
  /// Whether the event awaits a retry that is due after `now`.
  bool is_delayed(std::uint64_t number, tick now) const;
  /// Makes an event that `is_delayed` due now.
  void end_delay(std::uint64_t number, tick now);
  /// The receiver has shed this event, and gets only as many as it has accepted. Precedes
  /// `retry_at`.
  void on_shed(std::uint64_t number, tick now);
  /// The delivery was not started.
  void give_back(std::uint64_t number);
  /// The same, but the event is not deliverable before `resume`.
  void suspend(std::uint64_t number);
  void resume(std::uint64_t number);

  std::size_t size() const noexcept { return all_.size(); }
  std::size_t in_flight() const noexcept { return in_flight_; }
  std::size_t awaiting_retry() const noexcept { return later_.size(); }
  /// When the next retry is due; 0: there is none.
  tick next_due() const noexcept { return later_.empty() ? 0 : later_.begin()->first; }

 private:
  struct turn {
    std::uint64_t number;
    std::uint64_t after;  ///< fresh events up to this number have waited longer
  };
  /// Exists while the receiver has an event that is deliverable or in flight.
  struct receiver_state {
    static constexpr std::uint32_t widest_window = 60'000;

    std::set<std::uint64_t> waiting;  ///< deliverable, and not in `ready_`
    std::uint32_t in_flight = 0;
    bool is_offered = false;  ///< one of its events is in `ready_`
    delivery_window window{widest_window};
  };

  bool is_turn_due(tick now) const noexcept { return takes_turns_ && now >= next_turn_; }
  void make_eligible(std::uint64_t number, const event& e);
  void make_deliverable(std::uint64_t number, const event& e);
  void make_ready(std::uint64_t number);
  void remove_ready(std::uint64_t number);
  bool stop_waiting(std::uint64_t number, event& e);
  void offer(receiver_state& of);
  void leave_flight(const event& e);

  const bool takes_turns_;
  std::map<std::uint64_t, event> all_;
  std::unordered_map<std::uint32_t, std::uint64_t> last_;  ///< the newest event of each key
  std::map<std::uint64_t, event>::iterator fresh_ = all_.end();  ///< the oldest fresh event
  /// The other deliverable events, at most one of each receiver: by the time since which they
  /// wait, and by number.
  std::list<turn> turns_;
  std::map<std::uint64_t, std::list<turn>::iterator> ready_;
  std::set<std::pair<tick, std::uint64_t>> later_;
  std::unordered_map<std::uint32_t, receiver_state> receivers_;
  std::uint32_t share_ = 1;
  tick next_turn_ = 1;
  std::size_t in_flight_ = 0;
};

}  // namespace coppice::detail
