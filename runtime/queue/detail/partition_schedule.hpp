// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>

/// Decides which event of a partition is delivered next. Pure.
namespace coppice::detail {

/// Tracks each event's number, key hash and due time. Events with the same key are delivered one
/// after another, also across failures, and do not block other keys.
class partition_schedule {
 public:
  /// The key hash of events without a key, which never wait for another event.
  static constexpr std::uint32_t no_key = 0;

  struct event {
    std::uint32_t key;
    std::uint32_t born = 0;  ///< in seconds since 1970
    tick due = 0;  ///< the earliest time for a retry; 0: it has never failed
    std::uint64_t next = 0;  ///< the next event with the same key; 0: there is none
    bool waits = false;  ///< for an earlier event with the same key
  };

  partition_schedule() = default;
  partition_schedule(const partition_schedule&) = delete;
  partition_schedule& operator=(const partition_schedule&) = delete;

  /// Events must be added in ascending order.
  void add(std::uint64_t number, std::uint32_t key, tick due = 0, std::uint32_t born = 0);
  /// Whether `take` would return an event.
  bool has_ready(tick now);
  /// Requires that `has_ready` has returned true.
  std::uint64_t first_ready() const noexcept;
  /// The first deliverable event. It is in flight until `end`, `retry_at` or `give_back`.
  std::optional<std::uint64_t> take(tick now);
  /// Null: there is none.
  const event* find(std::uint64_t number) const noexcept;
  const event* oldest() const noexcept { return all_.empty() ? nullptr : &all_.begin()->second; }
  /// The highest number below `number`; 0: there is none.
  std::uint64_t before(std::uint64_t number) const noexcept;
  /// The lowest number that is not below `number`.
  std::optional<std::uint64_t> from(std::uint64_t number) const noexcept;
  /// The event was handled or has become a dead letter.
  void end(std::uint64_t number);
  /// The delivery has failed, and the event awaits a retry at `due`.
  void retry_at(std::uint64_t number, tick due);
  /// The delivery was not started.
  void give_back(std::uint64_t number);
  /// The same, but the event is not deliverable before `resume`.
  void suspend() noexcept { --in_flight_; }
  void resume(std::uint64_t number) { ready_.insert(number); }

  std::size_t size() const noexcept { return all_.size(); }
  std::size_t in_flight() const noexcept { return in_flight_; }
  std::size_t awaiting_retry() const noexcept { return later_.size(); }
  /// When the next retry is due; 0: there is none.
  tick next_due() const noexcept { return later_.empty() ? 0 : later_.begin()->first; }

 private:
  void make_eligible(std::uint64_t number, event& e);

  std::map<std::uint64_t, event> all_;
  std::unordered_map<std::uint32_t, std::uint64_t> last_;  ///< the newest event of each key
  /// No event from here on was taken.
  std::map<std::uint64_t, event>::iterator fresh_ = all_.end();
  std::set<std::uint64_t> ready_;  ///< deliverable events before `fresh_`
  std::set<std::pair<tick, std::uint64_t>> later_;
  std::size_t in_flight_ = 0;
};

}  // namespace coppice::detail
