// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <algorithm>
#include <cstddef>
#include <deque>
#include <iterator>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Divides changes that only delete rows into pages. Any change of a page may fail alone, so a page
/// has at most one from each sequence. Pure.
class deletion_pages {
 public:
  /// The rows of a sequence are deleted in their order.
  void add(std::vector<store::change> sequence) {
    for (const store::change& x : sequence) rows_ += x.pieces.size();
    sequences_.emplace_back(std::move_iterator{sequence.begin()},
                            std::move_iterator{sequence.end()});
  }
  /// Those that have not been taken.
  std::size_t rows() const noexcept { return rows_; }

  std::vector<store::change> take(std::size_t max_rows) {
    std::vector<store::change> page;
    for (std::deque<store::change>& sequence : sequences_) {
      if (sequence.empty() || max_rows == 0) continue;
      std::vector<store::piece>& rest = sequence.front().pieces;
      const std::size_t count = std::min(rest.size(), max_rows);
      const auto end = rest.begin() + static_cast<std::ptrdiff_t>(count);
      page.push_back({sequence.front().key, 0, {}});
      std::move(rest.begin(), end, std::back_inserter(page.back().pieces));
      rest.erase(rest.begin(), end);
      if (rest.empty()) sequence.pop_front();
      max_rows -= count;
      rows_ -= count;
    }
    return page;
  }

 private:
  std::vector<std::deque<store::change>> sequences_;
  std::size_t rows_ = 0;
};

}  // namespace coppice::detail
