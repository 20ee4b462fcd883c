// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

namespace coppice::detail {

/// Finds children by id: an open-addressed table of indices and hashes, 11 to 26 bytes a child,
/// that asks its owner for an id only to confirm a hash. The ids lie in the children, all over
/// the memory: a table that had to look at them to grow spent most of its time on that.
///
/// The owner chooses the hash: for ids that are numbers given in turn, the number itself keeps
/// neighbours together. Such ids fill long runs of slots, so a search that meets another id jumps
/// to a distant slot instead of trying the next one.
class id_index {
 public:
  static constexpr std::uint32_t none = 0xffff'ffff;

  static std::uint32_t hash_of(std::string_view id) {
    return static_cast<std::uint32_t>(std::hash<std::string_view>{}(id));
  }

  /// `IsIt`: whether the child of that index has the id.
  template <class IsIt>
  std::uint32_t find(std::uint32_t hash, const IsIt& is_it) const {
    if (slots_.empty()) return none;
    for (std::size_t i = start(hash);; i = next(i, hash)) {
      const slot& s = slots_[i];
      if (s.index == none) return none;
      if (s.hash == hash && s.index != erased && is_it(s.index)) return s.index;
    }
  }

  /// The id must not be there yet.
  void insert(std::uint32_t index, std::uint32_t hash) {
    if ((used_ + 1) * 8 > slots_.size() * 6) grow();
    put({hash, index});
    ++size_;
  }

  void erase(std::uint32_t index, std::uint32_t hash) {
    if (slots_.empty()) return;
    for (std::size_t i = start(hash); slots_[i].index != none; i = next(i, hash)) {
      if (slots_[i].index != index) continue;
      slots_[i].index = erased;
      --size_;
      return;
    }
  }

  /// The most slots that an operation with this hash visits.
  std::size_t probes(std::uint32_t hash) const {
    if (slots_.empty()) return 0;
    std::size_t count = 1;
    for (std::size_t i = start(hash); slots_[i].index != none; i = next(i, hash)) ++count;
    return count;
  }

 private:
  static constexpr std::uint32_t erased = none - 1;

  struct slot {
    std::uint32_t hash = 0;
    std::uint32_t index = none;
  };

  std::size_t start(std::uint32_t hash) const { return hash & (slots_.size() - 1); }
  /// A linear congruential sequence. It reaches every slot, because its factor is 1 modulo 4 and
  /// its increment is odd.
  std::size_t next(std::size_t i, std::uint32_t hash) const {
    const std::uint64_t increment = std::uint64_t{hash} * 0x9e37'79b9'7f4a'7c15 >> 32U | 1U;
    return (5 * i + increment) & (slots_.size() - 1);
  }

  /// Reuses erased slots. Otherwise an id that comes and goes would lengthen its own search.
  void put(slot s) {
    std::size_t i = start(s.hash);
    while (slots_[i].index < erased) i = next(i, s.hash);
    if (slots_[i].index == none) ++used_;
    slots_[i] = s;
  }
  void grow();

  std::vector<slot> slots_;
  std::size_t used_ = 0;  ///< erased ones among them
  std::size_t size_ = 0;
};

}  // namespace coppice::detail
