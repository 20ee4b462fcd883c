// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/supervision/decision.hpp>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace coppice::detail {

/// The deadlines that a `decision` has set for its children. Cancelling one costs nothing, because
/// it stays in the heap for a while. Pure: time is passed in. `cells` is indexed by `child_index`.
class child_deadlines {
 public:
  struct entry {
    std::chrono::milliseconds at;
    child_index child;
    std::uint32_t incarnation;
    deadline_kind which;
    std::uint32_t address = 0;  ///< the child's number, because its index may be reused
    bool operator<(const entry& other) const noexcept { return at > other.at; }
  };

  void add(entry added, const decision& of, std::span<const cell_ptr> cells);

  bool empty() const noexcept { return heap_.empty(); }
  /// It may be a cancelled one. Requires `!empty()`.
  tick first() const noexcept { return heap_.front().at.count(); }

  /// Takes a deadline that has passed, and was not cancelled.
  std::optional<entry> take_due(std::chrono::milliseconds now, const decision& of,
                                std::span<const cell_ptr> cells);

 private:
  static bool is_armed(const entry& e, const decision& of, std::span<const cell_ptr> cells);

  std::vector<entry> heap_;
};

}  // namespace coppice::detail
