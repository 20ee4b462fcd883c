// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/runtime/durable/detail/number_set.hpp>
#include <coppice/runtime/queue/detail/event_block.hpp>
#include <coppice/runtime/queue/detail/partition_schedule.hpp>

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <utility>

namespace coppice::detail {

/// Where a dead letter comes from. Stored: fields are appended.
struct letter_origin {
  std::uint64_t number = 0;  ///< under which it was delivered first
  std::uint32_t key = 0;  ///< the hash of its key
  /// A later message with its key has been handled. That also holds for the key's older dead
  /// letters, which are not marked themselves.
  bool is_overtaken = false;
};

/// Decides what a partition tells its consumers about settled messages. A number is *open* while
/// its message is in the partition or is a dead letter, and *settled* after that. Pure; the other
/// half is `delivery_log`.
class delivery_ledger {
 public:
  /// `last`: the number of the partition's newest message. Both must outlive the ledger.
  delivery_ledger(const partition_schedule& schedule, const std::uint64_t& last) noexcept
      : schedule_(schedule), last_(last) {}

  /// `number` is a dead letter, or a dead letter that is being retried.
  void track(std::uint64_t number, letter_origin origin);
  /// Null: `number` is not tracked.
  const letter_origin* origin_of(std::uint64_t number) const noexcept;
  /// The number under which the message was first delivered.
  std::uint64_t first_number(std::uint64_t number) const noexcept {
    const letter_origin* const origin = origin_of(number);
    return origin ? origin->number : number;
  }
  /// Whether the message that was first delivered as `number` is waiting or a dead letter.
  bool is_open(std::uint64_t number) const noexcept {
    return schedule_.find(number) || pinned_.contains(number);
  }
  /// `number` has permanently left the schedule or the dead letters.
  /// `receiver`: in an inbox, the hash of the key of the actor that has applied it; otherwise 0.
  void settle(std::uint64_t number, std::uint64_t receiver = 0);

  /// Notes that the dead letters of `key` before the message `number` have been overtaken. Returns
  /// the number whose origin has changed and must be stored; 0: there is none.
  std::uint64_t overtake(std::uint32_t key, std::uint64_t number);
  /// Whether a retry of this dead letter would arrive after a later message with its key.
  bool is_overtaken(std::uint64_t number) const;

  /// The lowest open number.
  std::uint64_t floor() const noexcept { return open_from(0); }
  /// The progress to attach to the next delivery of `number`, which must be in the schedule.
  delivery_progress progress_for(std::uint64_t number, std::uint64_t receiver = 0);
  /// That delivery has failed, so a later one repeats what it reported.
  void report_again(const delivery_progress& lost);

 private:
  std::uint64_t open_before(std::uint64_t number) const noexcept;
  std::uint64_t open_from(std::uint64_t number) const noexcept;
  void report_around(std::uint64_t number);
  void report(std::uint64_t from, std::uint64_t to);
  void report_to(std::uint64_t receiver, delivery_progress& told);

  const partition_schedule& schedule_;
  const std::uint64_t& last_;
  std::map<std::uint64_t, letter_origin> origins_;  ///< by current number
  std::set<std::uint64_t> pinned_;  ///< their first numbers
  /// Their current numbers, by key and first number.
  std::map<std::pair<std::uint32_t, std::uint64_t>, std::uint64_t> pinned_by_key_;
  std::set<std::pair<std::uint32_t, std::uint64_t>> overtaken_;  ///< likewise, the marked ones
  number_set unreported_;
  /// Settled numbers above the floor that their receivers have not been told about, and the same
  /// pairs in the order of settling.
  std::set<std::pair<std::uint64_t, std::uint64_t>> unreported_by_receiver_;
  std::deque<std::pair<std::uint64_t, std::uint64_t>> settled_by_age_;
  std::uint64_t swept_ = 0;  ///< the open number up to which settled ones were reported again
};

}  // namespace coppice::detail
