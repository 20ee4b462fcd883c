// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/collection_access.hpp>
#include <coppice/runtime/durable/detail/pending_rows.hpp>

#include <map>
#include <optional>

namespace coppice::detail {

result<void> check_page_limit(std::uint32_t limit);

/// Fills one page of a journal, table or index from reads of the store. Pure.
class row_scan {
 public:
  static constexpr std::uint32_t max_limit = 1'000;

  /// The keys from `from` to before `to`.
  row_scan(std::string from, std::string to, std::uint32_t limit);
  static row_scan of_table(const std::string& prefix, const row_range& range);
  static row_scan of_journal(const std::string& prefix, const collection_head& head,
                             const entry_range& range);
  /// The page of the whole store, from the same scan completed on each shard.
  static row_scan merged(std::vector<row_scan> parts);

  const std::string& from() const noexcept { return from_; }
  const std::string& to() const noexcept { return to_; }
  /// The uncommitted rows that can affect the page. One beyond it shows that there are more.
  pending_rows::query overlay_query() const noexcept {
    return {.from = from_, .to = to_, .with_turn = true, .max_values = std::size_t{limit_} + 1};
  }
  /// Before the first question: the result of that query, which replaces the stored rows.
  void overlay(const std::vector<const store::piece*>& uncommitted);

  bool is_complete() const noexcept { return has_more_ || from_ >= to_; }
  /// Nothing: the page is complete.
  std::optional<store::look> question() const;
  void take(std::vector<store::piece> stored);

  std::vector<store::piece>& rows() noexcept { return rows_; }
  bool has_more() const noexcept { return has_more_; }
  /// Completes a scan `of_journal`, and puts its rows into the requested order.
  page_summary finish_journal(const collection_head& head, const entry_range& range);

 private:
  std::uint32_t rows_to_ask() const noexcept;
  void add(store::piece row);

  std::string from_, to_;
  std::string likely_end_;  ///< bounds the first read, because etcd counts all keys of a range
  std::uint32_t limit_;
  std::uint64_t newest_ = 0;  ///< the entry that the page must end with; 0: any
  std::map<std::string, std::string> overlay_;
  std::size_t deletions_ = 0;  ///< in `overlay_`
  std::vector<store::piece> rows_;
  std::size_t bytes_ = 0;
  bool has_more_ = false;
};

}  // namespace coppice::detail
