// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/detail/route.hpp>

#include <optional>

namespace coppice::http {

/// A client's position in a journal. Pure.
///
/// Its id is `<sequence>-<time>-<generation>`. After a restore the same numbers are used again, for
/// entries with other times.
class journal_cursor {
 public:
  /// Empty: after the newest entry. "0": before the oldest. Nothing: it is no id.
  static std::optional<journal_cursor> at(std::string_view id);

  detail::page_request next_read(std::string key) const;
  /// Leaves in the page what the client has yet to get. Returns why it cannot resume, or null.
  const char* check(detail::json_page& page);
  void pass(const detail::json_page::entry& sent) noexcept;
  std::string id() const;

 private:
  enum class phase : std::uint8_t { newest, oldest, unverified, following };
  phase phase_ = phase::newest;
  std::uint64_t sequence_ = 0;
  std::uint64_t time_ = 0;  ///< 0: it is unknown
  std::string generation_;  ///< empty: the journal had no entry yet
};

}  // namespace coppice::http
