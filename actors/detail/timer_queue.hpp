// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include <coppice/actors/detail/cell.hpp>

namespace coppice::detail {

/// A timer on its way to the successor of its actor.
struct moving_timer {
  std::string name;
  tick at = 0, period = 0;
  node* event = nullptr;
};

/// The timers of one incarnation: a binary heap of deadlines over a table of slots, so that a
/// timer is armed and cancelled in O(log n). Pure: time is passed in.
class timer_queue {
 public:
  /// One actor's timers; enough for a timeout per customer, small enough to notice a leak.
  static constexpr std::size_t max_timers = 100'000;

  timer_queue() = default;
  timer_queue(const timer_queue&) = delete;
  timer_queue& operator=(const timer_queue&) = delete;
  ~timer_queue();

  /// Owns `event`. `period` zero: once; then `copy` may be null. A timer of the same non-empty
  /// name is replaced. `is_of_start`: each incarnation sets it, in its constructor or `started()`.
  timer_key arm(std::string_view name, tick at, tick period, node* event,
                node* (*copy)(const node*), bool is_of_start = false);
  bool cancel(timer_key key) noexcept;
  bool cancel(std::string_view name) noexcept;

  std::optional<tick> next() const noexcept;
  /// A timer that has fallen due by `now`; it counts as fired until `deliver`. A periodic one is
  /// armed again for its next multiple after `now`.
  std::optional<timer_key> pop(tick now);
  /// The event of a fired timer, or null if it was cancelled meanwhile.
  node* deliver(timer_key key);

  /// The event that `deliver` would return or copy.
  const node* peek(timer_key key) noexcept;

  /// What a timer delivers; null if it was cancelled meanwhile.
  const event_type* event_of(timer_key key) noexcept;

  bool is_periodic(timer_key key) noexcept { return find(key) && slots_[key.slot].period > 0; }
  /// The timers that handlers have set.
  std::vector<moving_timer> list_those_of_handlers() const;
  /// Removes them. The caller owns their events.
  std::vector<moving_timer> take_those_of_handlers();
  /// Whether one of them was set or has ended since the last call.
  bool take_change() noexcept { return std::exchange(has_changed_, false); }

  std::size_t size() const noexcept { return live_; }
  bool has_one_time() const noexcept { return live_ > periodic_; }
  bool was_used() const noexcept { return !slots_.empty(); }

 private:
  static constexpr std::uint32_t nowhere = ~std::uint32_t{0};

  struct slot {
    tick at = 0;
    tick period = 0;
    node* event = nullptr;
    node* (*copy)(const node*) = nullptr;
    const std::string* name = nullptr;  ///< its key in `names_`; null: it has none
    std::uint32_t generation = 1;
    std::uint32_t position = nowhere;  ///< in the heap
    bool fired = false;
    bool is_of_start = false;
  };

  slot* find(timer_key key) noexcept;
  void retire(std::uint32_t index) noexcept;
  void push_heap(std::uint32_t index);
  void remove_from_heap(std::uint32_t position) noexcept;
  void sift(std::uint32_t position) noexcept;
  bool before(std::uint32_t a, std::uint32_t b) const noexcept;

  std::vector<slot> slots_;
  std::vector<std::uint32_t> free_;
  std::vector<std::uint32_t> heap_;
  std::unordered_map<std::string, timer_key> names_;
  std::size_t live_ = 0, periodic_ = 0;
  bool has_changed_ = false;
};

}  // namespace coppice::detail
