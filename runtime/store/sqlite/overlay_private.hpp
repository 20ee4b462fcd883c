// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coppice::store {

/// The records whose current value is in the table `log` and not yet in `records`. Pure.
///
/// It holds no deletions, because those go to `records` at once. See "The log" in
/// docs/internals/groups.md.
class record_overlay {
 public:
  struct entry {
    std::uint64_t version = 0;
    std::string value;
  };
  using entries = std::map<std::string, entry, std::less<>>;

  /// What a change counts towards the size of the log. Bounds the memory for tiny records too.
  static constexpr std::size_t weight_of(std::string_view key, std::string_view value) noexcept {
    return key.size() + value.size() + 32;
  }

  const entries& all() const noexcept { return all_; }
  /// Null: `records` has the current value, if there is one.
  const entry* find(std::string_view key) const;
  /// The weight of all changes in the log.
  std::size_t log_bytes() const noexcept { return log_bytes_; }

  /// Applies a stored row of the log. False: it is malformed.
  bool replay(std::string_view row);

  // A transaction: any of these calls, and then `commit` or `roll_back`.
  /// An empty value records that the caller has written or deleted the key in `records`.
  void change(std::string_view key, std::uint64_t version, std::string_view value);
  /// The caller has copied the entry to `records`. Returns the next one.
  entries::const_iterator on_folded(entries::const_iterator at);
  /// The caller has deleted rows of the log with this weight.
  void on_retired(std::size_t bytes) noexcept { log_bytes_ -= bytes; }
  /// The row to append to the log; empty if there is nothing to append.
  std::string_view row() const noexcept;
  std::size_t row_bytes() const noexcept { return row_bytes_; }

  void commit();
  void roll_back();

 private:
  /// Returns the previous entry, whose value is empty if there was none.
  entry exchange(std::string_view key, entry now);

  entries all_;
  std::size_t log_bytes_ = 0, committed_bytes_ = 0, row_bytes_ = 0;
  std::vector<std::byte> row_;
  std::vector<std::pair<std::string, entry>> undo_;
};

}  // namespace coppice::store
