// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/removed_fields_private.hpp>
#include <coppice/runtime/durable/rows/group_rows_private.hpp>

#include <optional>

namespace coppice::detail {

/// Makes the rows of an index match the records while actors change both, without writing a
/// record. Pure. Functions throw `bad_result` for a record that this build cannot read.
///
/// Two scans add the rows that should exist and subtract those that do, in checksums over buckets
/// of keys. If any is not zero, two further scans examine those keys. A row is correct once a read
/// of its record, after the row was last seen or written, agrees with it: every change of the
/// record in between has also changed the row.
class index_fill {
 public:
  /// `rechecks`: see `fault_switches::recheck_filled_rows`.
  index_fill(const declared_index& of, removed_fields removed, bool rechecks = true);

  /// Applies to the following scans.
  void limit_pages(std::uint32_t rows) noexcept { page_rows_ = rows; }

  // Repeat these steps in this order.
  /// The next scan. Nothing: there are rows to check first, or the fill is done.
  std::optional<store::look> question() const;
  void take(const std::vector<store::piece>& rows);
  std::vector<store::piece> take_writes() { return std::exchange(writes_, {}); }
  /// The records to read after those writes.
  std::vector<std::string> begin_checks();
  /// A scan that is cheaper than reading those records one by one. Nothing: there is none.
  std::optional<store::look> scan_for_checks() const;
  /// Checks the records that the answer covers, and returns the others, like `begin_checks`.
  std::vector<std::string> check_scanned(const std::vector<store::piece>& rows);
  void check(std::size_t position, const std::string& record);

  bool is_done() const noexcept { return step_ == step::done && doubts_.empty(); }
  /// Whether the rows of a page may cause writes.
  bool is_repairing() const noexcept { return step_ > step::sum_rows; }
  /// From 1 to 4. The last two are skipped if no row differs.
  std::uint8_t step_number() const noexcept;
  std::uint64_t rows_read_in_step() const noexcept { return rows_read_; }
  /// The key whose record was examined last.
  const std::string& last_actor() const noexcept { return last_actor_; }

 private:
  enum class step : std::uint8_t { sum_records, sum_rows, remove_rows, add_rows, done };
  struct doubt {
    std::string row, actor;
    bool exists = true;
  };
  const std::string& scanned_prefix() const noexcept;
  std::string record_key(const doubt& x) const;
  std::vector<std::string> keys_to_check() const;
  std::string row_for(std::string actor, const std::string& record);

  const declared_index& index_;
  const removed_fields removed_;
  const std::string records_;  ///< their prefix
  std::uint32_t page_rows_ = 1;
  const bool rechecks_;
  step step_ = step::sum_records;
  std::string cursor_, last_actor_;
  std::uint64_t rows_read_ = 0;
  std::vector<std::uint64_t> sums_;  ///< empty until there is a row
  std::vector<doubt> doubts_, checking_;
  std::vector<store::piece> writes_;
};

}  // namespace coppice::detail
