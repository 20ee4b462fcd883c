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

/// Which event of a queue's lane is handed out next. Pure.
namespace coppice::detail {

/// Knows of each event its number, its key's hash, and when it may be handed out. Those of one key
/// come one after another, over failures too; others do not wait for them.
class partition_schedule {
 public:
  /// Of events that have no key, which wait for nobody.
  static constexpr std::uint32_t no_key = 0;

  struct event {
    std::uint32_t key;
    std::uint32_t born = 0;  ///< in seconds since 1970
    tick due = 0;  ///< not before that; 0: it has never failed
    std::uint64_t next = 0;  ///< of the same key; 0: it is the last
    bool waits = false;  ///< for one of its key
  };

  partition_schedule() = default;
  partition_schedule(const partition_schedule&) = delete;
  partition_schedule& operator=(const partition_schedule&) = delete;

  /// In the order of their numbers.
  void add(std::uint64_t number, std::uint32_t key, tick due = 0, std::uint32_t born = 0);
  /// Whether there is one for `take`.
  bool has_ready(tick now);
  /// After that.
  std::uint64_t first_ready() const noexcept;
  /// The first that may be handed out. It is in hand until one of the next three.
  std::optional<std::uint64_t> take(tick now);
  /// Null: there is none.
  const event* find(std::uint64_t number) const noexcept;
  const event* oldest() const noexcept { return all_.empty() ? nullptr : &all_.begin()->second; }
  /// The highest number below `number`; 0: there is none.
  std::uint64_t before(std::uint64_t number) const noexcept;
  /// The lowest number that is not below `number`.
  std::optional<std::uint64_t> from(std::uint64_t number) const noexcept;
  /// It is over: handled, or a dead letter.
  void end(std::uint64_t number);
  /// It failed, and waits until then.
  void put_aside(std::uint64_t number, tick due);
  /// It was not begun with.
  void give_back(std::uint64_t number);

  std::size_t size() const noexcept { return all_.size(); }
  std::size_t in_hand() const noexcept { return in_hand_; }
  std::size_t aside() const noexcept { return later_.size(); }
  /// When the next of those that wait may be handed out; 0: there is none.
  tick next_due() const noexcept { return later_.empty() ? 0 : later_.begin()->first; }

 private:
  void comes_up(std::uint64_t number, event& e);

  std::map<std::uint64_t, event> all_;
  std::unordered_map<std::uint32_t, std::uint64_t> last_;  ///< of each key
  std::map<std::uint64_t, event>::iterator fresh_ = all_.end();  ///< all behind it are untouched
  std::set<std::uint64_t> ready_;  ///< before it
  std::set<std::pair<tick, std::uint64_t>> later_;
  std::size_t in_hand_ = 0;
};

}  // namespace coppice::detail
