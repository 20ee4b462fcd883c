// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/removed_fields_private.hpp>
#include <coppice/runtime/durable/rows/group_rows_private.hpp>

#include <cstddef>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Adds the states to a page of an index's rows. Pure.
///
/// The records are read after the rows, so each state is compared with the query again. A key whose
/// state has been erased, or no longer matches, is left out.
class index_states {
 public:
  /// Of the states' JSON. The first state of a page may be larger.
  static constexpr std::size_t max_page_bytes = std::size_t{1} << 20;

  /// `of` and `rows`, which `query` has found, must outlive this object.
  index_states(const declared_index& of, const find_keys& query, std::span<const store::piece> rows,
               removed_fields removed);

  /// The keys of the records to read next. Empty: the page is complete.
  std::vector<std::string> records_to_read() const;
  /// Takes those records in order. Fails if this build cannot read the state.
  result<void> take(const std::string& record);

  /// The page covers this many of the rows, and the next page begins with the others.
  std::size_t rows_taken() const noexcept { return taken_; }
  /// Without its `next`.
  state_page& page() noexcept { return page_; }

 private:
  const declared_index& index_;
  const std::pair<std::string, std::string> matching_;  ///< the query's range of rows
  const std::span<const store::piece> rows_;
  const removed_fields removed_;
  state_page page_;
  std::size_t taken_ = 0, page_bytes_ = 0, largest_record_ = 1;
  bool is_full_ = false;
};

}  // namespace coppice::detail
