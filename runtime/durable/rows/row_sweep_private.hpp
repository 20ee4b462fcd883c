// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/rows/row_format_private.hpp>

#include <deque>
#include <functional>
#include <limits>
#include <optional>

namespace coppice::detail {

/// Finds the erased and expired rows in a range of the rows of journals and tables. Pure.
///
/// It lists the leading rows of a batch of generations, and then reads their actors' records. A
/// head decides only about the rows of its own generation, and only if it was read after one of
/// them. Such a decision stays true: an erased generation never returns, and a journal's limits
/// only move forwards. So the deletions need no version check, and may be written at any later
/// time.
class row_sweep {
 public:
  static constexpr std::int64_t never = std::numeric_limits<std::int64_t>::max();

  /// Of a journal. 0: there is none.
  struct limits {
    std::uint64_t max_entries = 0;
    std::int64_t max_age_ms = 0;
  };
  struct options {
    std::string from, to;
    std::function<limits(const row_place&)> limits_of;
    bool reads_ages = false;  ///< without it, only keys are listed, and nothing expires by age
    /// Of the first read. A batch is complete once it has this many generations.
    std::uint32_t page_rows = 1'000;
    bool stays_in_generation = true;  ///< `fault_switches::sweep_one_generation`
    /// Earlier entries do not expire by age; see `clock_rules::oldest_deletable`.
    std::int64_t oldest_deletable = std::numeric_limits<std::int64_t>::min();
  };
  explicit row_sweep(options how);

  /// Applies to the following questions.
  void limit_pages(std::uint32_t rows) noexcept { max_rows_ = rows; }

  // Repeat these steps in this order.
  /// Nothing: the sweep is done.
  std::optional<store::look> question() const;
  /// `now` is in milliseconds since 1970; 0: nothing expires by age.
  void take(std::vector<store::piece> rows, std::int64_t now);
  /// Each has the rows of one generation, and that generation's prefix as its key. Write them in
  /// this order, so that a journal never has a gap.
  std::vector<store::change> take_deletions();

  /// All rows before this key are swept. Nothing: a batch is in progress.
  std::optional<std::string> resume_point() const;
  /// With `reads_ages`: the time of the oldest entry that was kept, or `never`.
  std::int64_t oldest_kept() const noexcept { return oldest_kept_; }

 private:
  struct listed_row {
    std::string key;
    std::int64_t time = never;
  };
  struct generation {
    row_place place;
    std::string record;  ///< its key
    std::string next;  ///< where the rows begin that are not listed; empty: there are none
    std::string listed_from;  ///< the end of the generation before it
    std::vector<listed_row> rows{};
    collection_head head{};
    std::size_t last_expired = 0;  ///< in its last read
  };

  /// Whether `question` asks for more rows of a generation that is being deleted.
  bool is_deleting() const noexcept { return !unfinished_.empty(); }
  listed_row listed(store::piece row) const;
  void take_page(std::vector<store::piece> rows, std::int64_t now);
  bool was_wasteful(std::size_t rows, std::size_t generations, std::int64_t now) const;
  void choose_page_size(bool after_wasteful_page);
  void take_records(const std::vector<store::piece>& records, std::int64_t now);
  void judge(generation which, std::int64_t now);
  std::size_t count_expired(const generation& of, std::int64_t now) const;
  bool is_too_old(const listed_row& row, const limits& own, std::int64_t now) const noexcept;

  const options how_;
  std::string cursor_;
  std::uint32_t max_rows_ = 10'000;
  std::size_t last_expired_ = 0;  ///< in the last read within any generation
  /// Where generations are so large that a page holds only a few, single rows are read instead.
  std::uint32_t single_reads_left_ = 0, single_reads_ = 0;
  std::deque<generation> batch_;  ///< sorted by record once it is complete
  std::size_t batch_bytes_ = 0;
  bool is_batch_complete_ = false;
  std::deque<generation> unfinished_;  ///< all their listed rows have expired
  std::vector<store::change> deletions_;
  std::int64_t oldest_kept_ = never;
};

}  // namespace coppice::detail
