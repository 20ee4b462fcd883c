// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <cstdint>

namespace coppice::detail {

/// An actor's links, its watchers, or the actors that it watches. Adding, finding and erasing take
/// constant time. Most actors have one relation or none, so the entries and their hash chains share
/// one array. The order is that of addition, except that the last entry replaces an erased one.
class relation_set {
 public:
  static constexpr std::uint32_t none = 0xffff'ffff;

  struct entry {
    cell_ptr who;
    std::uint32_t incarnation = 0;  ///< of a watcher
    std::uint32_t hash = 0;
    std::uint32_t next = none;  ///< in its chain
    std::uint32_t bucket = none;  ///< the first entry whose hash selects this position
  };

  relation_set() = default;
  relation_set(const relation_set&) = delete;
  relation_set& operator=(const relation_set&) = delete;
  ~relation_set() { clear(); }

  std::uint32_t size() const noexcept { return size_; }
  const entry* begin() const noexcept { return entries_; }
  const entry* end() const noexcept { return entries_ + size_; }

  /// Does not check for a duplicate.
  void add(cell* who, std::uint32_t incarnation = 0);
  bool contains(const cell* who) const noexcept { return position_of(who) != none; }
  /// Null: no entry has this `cell::number`.
  cell* find(std::uint64_t number) const noexcept;
  /// Erases all entries of `who`, and returns whether there was one.
  bool erase(const cell* who) noexcept;
  void clear() noexcept;

 private:
  std::uint32_t& bucket_of(std::uint32_t hash) const noexcept {
    return entries_[hash & (capacity_ - 1)].bucket;
  }
  std::uint32_t first_in_chain(std::uint64_t number) const noexcept;
  std::uint32_t position_of(const cell* who) const noexcept;
  void put(std::uint32_t position, entry& from) noexcept;
  void unchain(std::uint32_t position) noexcept;
  void grow();

  entry* entries_ = nullptr;
  std::uint32_t size_ = 0;
  std::uint32_t capacity_ = 0;  ///< a power of two
};

}  // namespace coppice::detail
