// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <algorithm>
#include <cstddef>
#include <list>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Collects the rows to delete, and divides them into pages. The rows of a sequence are deleted in
/// their order. Any change of a page may fail alone, so a sequence is in at most one of them. Pure.
class deletion_pages {
 public:
  /// `rows_per_change` is at least 1.
  explicit deletion_pages(std::size_t rows_per_change) noexcept
      : rows_per_change_(rows_per_change) {}

  /// The key of a change names the sequence that its rows continue. No record may have that key.
  void add(std::vector<store::change> deletions) {
    for (store::change& deletion : deletions) {
      if (deletion.pieces.empty()) continue;
      bytes_ += deletion.bytes();
      sequence& rows = sequences_[deletion.key];
      ready_ -= ready_in(rows);
      for (store::piece& row : deletion.pieces) rows.push_back(std::move(row.key));
      ready_ += ready_in(rows);
    }
  }
  bool empty() const noexcept { return sequences_.empty(); }
  /// Whether further rows could make a page of this size fuller, and there is room for them.
  bool wants_more(std::size_t page_rows) const noexcept {
    return ready_ < page_rows && bytes_ < max_bytes;
  }

  std::vector<store::change> take(std::size_t page_rows) {
    std::vector<store::change> page;
    for (auto at = sequences_.begin(); at != sequences_.end() && page_rows > 0;) {
      sequence& rows = at->second;
      const std::size_t count = std::min(ready_in(rows), page_rows);
      if (page.empty() || page.back().pieces.size() + count > rows_per_change_)
        page.push_back({at->first, 0, {}});
      ready_ -= ready_in(rows);
      for (std::size_t i = 0; i < count; ++i, rows.pop_front()) {
        bytes_ -= rows.front().size();
        page.back().pieces.push_back({std::move(rows.front()), {}});
      }
      ready_ += ready_in(rows);
      page_rows -= count;
      if (rows.empty()) at = sequences_.erase(at);
      else ++at;
    }
    return page;
  }

 private:
  using sequence = std::list<std::string>;
  static constexpr std::size_t max_bytes = std::size_t{4} << 20;

  std::size_t ready_in(const sequence& rows) const noexcept {
    return std::min(rows.size(), rows_per_change_);
  }

  const std::size_t rows_per_change_;
  std::map<std::string, sequence> sequences_;  ///< none is empty
  std::size_t ready_ = 0;  ///< the rows of the next page, if its size has no limit
  std::size_t bytes_ = 0;  ///< of all keys
};

}  // namespace coppice::detail
