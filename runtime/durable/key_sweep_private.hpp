// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/durable/reply_rows_private.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <cstddef>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

namespace coppice::detail {

/// Decides when a process deletes the expired idempotency keys of one shard. Pure.
///
/// Any process may delete them at any time, so the processes need no agreement. A process watches
/// the oldest key, and takes over if that stays after its expiry, or gets ever older. It then
/// sweeps until it finds that another process has deleted the key that it would have deleted next.
class key_sweep {
 public:
  /// Between two reads, while no key is about to expire.
  static constexpr tick longest_interval_ms = 300'000;
  /// Keys that expire within this time are deleted together.
  static constexpr tick shortest_interval_ms = 1'000;
  /// How long an expired key must stay before a takeover. It is random, so that one node is first.
  static constexpr tick least_patience_ms = 2'000, most_patience_ms = 6'000;

  struct conditions {
    tick now = 0;
    std::int64_t wall = 0;  ///< milliseconds since 1970
    bool is_clock_trusted = true;
    bool has_other_writers = false;
  };
  struct step {
    std::vector<store::change> deletions{};  ///< in any order
    /// The keys of the rows that list a record. Pass each with that record to `sweep_record`,
    /// after the deletions. A full store would refuse those together with any write.
    std::vector<std::string> records{};
    std::size_t keys = 0;  ///< the rows `i/` to delete, and the records
    tick wait = 0;  ///< before the next question; 0: further keys have expired
    /// When the oldest key that may be stored expires, before and after the deletions.
    tick due = 0, due_afterwards = 0;
  };

  /// No wait is longer than `max_interval`. Processes need different seeds.
  key_sweep(tick max_interval, std::uint32_t seed);

  // Repeat these steps in this order.
  store::look question(const conditions& at, std::uint32_t max_keys);
  step take(const std::vector<store::piece>& rows, const conditions& at);
  /// Call it if the read or a deletion has failed. Returns the wait before the next question.
  tick on_failure();

  /// Adds the change for a row that lists a record. It removes the record's replies if all had
  /// expired at the last question, and otherwise lists the record again.
  void sweep_record(const std::string& listed, const store::record& found,
                    std::vector<store::change>& to) const;
  /// The store is too full for those changes. The next question continues behind them, because
  /// deleting further rows may make room.
  void skip_page() { cursor_ = end_of_page_; }

 private:
  tick patience();
  void choose_role(const std::string& oldest, bool has_expired, const conditions& at);

  const tick max_interval_;
  std::minstd_rand random_;
  tick clock_settles_at_ = 0;  ///< 0 before the first question
  bool is_sweeping_ = false;
  std::string oldest_;  ///< the first row that the last step has left; empty: it knows none
  tick take_over_at_ = 0;  ///< if that row is still there; 0: it had not expired
  std::int64_t lag_ = 0;  ///< for how long the first row of the last reply had been expired
  std::string cursor_, end_of_page_;
  tick restart_at_ = 0;  ///< of the cursor
  bool had_expired_keys_ = false;
  // Of the last question:
  conditions asked_at_;
  std::uint32_t max_keys_ = 0;
  std::int64_t horizon_ = 0;
};

}  // namespace coppice::detail
