// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace coppice::detail {

/// Counts the outbox messages in the store by scanning their keys, again and again. Rows are added
/// at the end of a partition's range and deleted at its start, so a pass reads only the first page
/// of a backlog and what is new. Pure.
class outbox_census {
 public:
  struct partition_rows {
    std::string receiver;
    std::uint32_t partition = 0;
    std::uint64_t messages = 0;  ///< may include a page that is partly adopted
  };

  void begin_pass();
  /// Nothing: the pass is complete.
  std::optional<store::look> question() const;
  void take(const store::record& answer);
  /// After a complete pass: the partitions that have rows, by the prefix of their keys.
  const std::map<std::string, partition_rows>& found() const noexcept { return found_; }

 private:
  struct page {
    std::string last_key;
    std::uint64_t messages = 0;
  };

  void enter(const std::string& prefix, partition_rows& rows, std::string_view first_key);

  std::map<std::string, std::deque<page>> full_pages_;  ///< by prefix
  std::map<std::string, partition_rows> found_;
  std::string cursor_;  ///< empty: no pass is running
  std::uint32_t rows_in_page_ = 0;
  std::uint64_t messages_in_page_ = 0;
};

}  // namespace coppice::detail
