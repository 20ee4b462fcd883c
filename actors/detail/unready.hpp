// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <unordered_map>
#include <vector>

#include <coppice/actors/readiness.hpp>

namespace coppice::detail {

/// The actors that have reported that they are not ready. It needs no notice when one ends: it
/// removes dead incarnations when it is read, and when it has doubled in size since the last sweep.
/// An entry keeps its actor's memory even after the actor has ended; there are at most as many such
/// entries as there were live ones at the last sweep, or one. Thread-safe.
class unready_actors {
 public:
  /// True: the state has changed.
  bool note(const readiness& said);
  /// Sorted lines such as `/shop/cache is not ready: fills its cache`. A long list is truncated and
  /// ends with a count.
  std::vector<std::string> reasons();
  /// Releases all actors permanently. Call it before their system ends.
  void close() noexcept;

 private:
  struct entry {
    cell_ptr who;
    std::uint32_t incarnation;
    std::string why;
  };

  std::vector<cell_ptr> take_ended();

  std::mutex mutex_;
  std::unordered_map<const cell*, entry> all_;
  std::size_t look_at_ = 1;  ///< a number of entries
  bool closed_ = false;
};

}  // namespace coppice::detail
