// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Milliseconds since the actor system's start. Nothing below the executor reads a clock.
using tick = std::int64_t;

/// Where an entry is in a `timing_wheel`.
struct wheel_position {
  std::uint16_t slot = 0;  ///< counted through all levels
  std::uint32_t index = 0;
};

/// A hierarchical timing wheel (Varghese and Lauck, 1987): four levels of 256 slots, so that an
/// entry up to 49 days ahead is added in O(1) and moved at most three times. Later entries are
/// clamped to the last slot and move on from there. Not thread-safe, knows no clock.
///
/// An `Entry` with a member `on_placed(wheel_position)` learns each new position, for `remove`.
template <class Entry>
class timing_wheel {
 public:
  explicit timing_wheel(tick now = 0) noexcept : now_(now) {}

  /// Adds an entry that falls due at `at`; one that is late already falls due at the next tick.
  /// Returns what `next` would return if this were the only entry.
  tick add(tick at, Entry entry) {
    ++size_;
    return place(slot_entry{at > now_ ? at : now_ + 1, std::move(entry)});
  }

  /// Takes out an entry in O(1). The last entry of the same slot gets its position.
  Entry remove(wheel_position where) noexcept {
    level& l = levels_[where.slot >> bits];
    const auto i = static_cast<std::size_t>(where.slot & mask);
    std::vector<slot_entry>& slot = l.slot[i];
    Entry removed = std::move(slot[where.index].entry);
    if (where.index + 1 < slot.size()) {
      slot[where.index] = std::move(slot.back());
      tell_position(slot[where.index].entry, where);
    }
    slot.pop_back();
    --size_;
    if (!slot.empty()) return removed;
    l.mark_unused(i);
    if (slot.capacity() > max_kept_capacity) slot = std::vector<slot_entry>{};
    return removed;
  }

  /// Moves an empty wheel on to `now` at no cost.
  void catch_up(tick now) noexcept {
    if (size_ == 0 && now > now_) now_ = now;
  }

  /// Moves time on to `now` and appends what fell due, in the order of its ticks.
  void advance(tick now, std::vector<Entry>& due) {
    while (now_ < now) {
      if (size_ == 0) {
        now_ = now;
        return;
      }
      if (now - now_ > slot_count)
        now_ = std::min(now, next().value_or(now)) - 1;  // virtual time jumps
      // Skip empty slots of the lowest level, but never past its end: there the next level falls.
      const tick stop = std::min<tick>(now, (now_ | mask) + 1);
      now_ = std::min(stop, now_ + 1 + empty_slots_after(now_));
      if ((now_ & mask) == 0) cascade(1);
      drain(levels_[0], static_cast<std::size_t>(now_ & mask), due);
    }
  }

  /// Takes out all entries and appends them.
  void take_all(std::vector<Entry>& into) {
    if (std::exchange(size_, 0) == 0) return;
    for (level& l : levels_) {
      for (std::vector<slot_entry>& slot : l.slot)
        for (slot_entry& e : std::exchange(slot, {})) into.push_back(std::move(e.entry));
      l.occupied = {};
    }
  }

  /// A tick not later than the earliest entry's; nothing if there is none. Exact within the next
  /// 256 ms, else the time at which the wheel has to be looked at again.
  std::optional<tick> next() const noexcept {
    if (size_ == 0) return std::nullopt;
    // An entry may lie in a lower level than a later one, or beyond the end of its level: each
    // level is asked.
    tick earliest = std::numeric_limits<tick>::max();
    for (int height = 0; height < level_count; ++height) {
      const tick here = now_ >> (bits * height);
      const tick ahead = levels_[static_cast<std::size_t>(height)].next_used(here & mask);
      if (ahead) earliest = std::min(earliest, (here + ahead) << (bits * height));
    }
    return earliest;
  }

  std::size_t size() const noexcept { return size_; }

 private:
  static constexpr int bits = 8, level_count = 4;
  static constexpr tick slot_count = tick{1} << bits, mask = slot_count - 1;
  /// An empty slot keeps the memory of so many entries for reuse.
  static constexpr std::size_t max_kept_capacity = 64;

  struct slot_entry {
    tick at;
    Entry entry;
  };
  struct level {
    std::array<std::vector<slot_entry>, static_cast<std::size_t>(slot_count)> slot;
    std::array<std::uint64_t, 4> occupied{};
    bool used(std::size_t i) const noexcept { return occupied[i / 64] >> (i % 64) & 1; }
    void mark_unused(std::size_t i) noexcept {
      occupied[i / 64] &= ~(std::uint64_t{1} << (i % 64));
    }
    /// How far after slot `from`, around the ring, the next used one lies; 0: none is used.
    tick next_used(tick from) const noexcept {
      for (tick k = 1; k <= slot_count;) {
        const auto i = static_cast<std::size_t>((from + k) & mask);
        const std::uint64_t word = occupied[i / 64] >> (i % 64);
        if (word) return k + std::countr_zero(word);
        k += 64 - static_cast<tick>(i % 64);
      }
      return 0;
    }
  };

  static void tell_position(Entry& entry, wheel_position where) noexcept {
    if constexpr (requires { entry.on_placed(where); }) entry.on_placed(where);
  }

  /// Returns the first tick of the slot.
  tick place(slot_entry&& e) {
    const auto ahead = static_cast<std::uint64_t>(e.at - now_);
    const int index = std::min((63 - std::countl_zero(ahead | 1)) / bits, level_count - 1);
    const tick last = now_ + (tick{1} << (bits * level_count)) - 1;
    const tick at = std::min(e.at, last);
    level& l = levels_[static_cast<std::size_t>(index)];
    const auto i = static_cast<std::size_t>((at >> (bits * index)) & mask);
    tell_position(e.entry, {static_cast<std::uint16_t>(index << bits | static_cast<int>(i)),
                            static_cast<std::uint32_t>(l.slot[i].size())});
    l.slot[i].push_back(std::move(e));
    l.occupied[i / 64] |= std::uint64_t{1} << (i % 64);
    return at >> (bits * index) << (bits * index);
  }

  void cascade(int index) {
    if (index == level_count) return;
    const auto i = static_cast<std::size_t>((now_ >> (bits * index)) & mask);
    if (i == 0) cascade(index + 1);
    level& l = levels_[static_cast<std::size_t>(index)];
    auto moving = std::exchange(l.slot[i], {});
    l.mark_unused(i);
    for (slot_entry& e : moving) place(std::move(e));
  }

  void drain(level& l, std::size_t i, std::vector<Entry>& due) {
    if (!l.used(i)) return;
    auto now_due = std::exchange(l.slot[i], {});
    l.mark_unused(i);
    for (slot_entry& e : now_due) {
      if (e.at > now_) {
        place(std::move(e));
        continue;
      }
      --size_;
      due.push_back(std::move(e.entry));
    }
    if (l.slot[i].empty() && now_due.capacity() <= max_kept_capacity) {
      now_due.clear();
      l.slot[i] = std::move(now_due);
    }
  }

  /// How many slots of the lowest level after `from` are empty, up to the level's end.
  tick empty_slots_after(tick from) const noexcept {
    tick i = (from & mask) + 1;
    const tick first = i;
    while (i < slot_count) {
      const std::uint64_t word = levels_[0].occupied[static_cast<std::size_t>(i / 64)] >> (i % 64);
      if (word) return i + std::countr_zero(word) - first;
      i = (i / 64 + 1) * 64;
    }
    return slot_count - first;
  }

  tick now_;
  std::size_t size_ = 0;
  std::array<level, level_count> levels_;
};

}  // namespace coppice::detail
