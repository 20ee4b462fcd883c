// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace coppice::detail {

/// A message that may kill its process. Stored in the partition's record.
struct queue_suspect {
  std::uint64_t number = 0;
  /// The incarnation ids of the processes that died while it was in flight.
  std::vector<std::uint64_t> deaths{};
};

/// Finds the message of a partition that kills its process, without delaying the others. Pure.
///
/// The record does not say which messages were in flight at a crash. So the first deliveries after
/// a crash are *watched*: they run concurrently, but are listed in the record beforehand. Those
/// that are listed at the next crash are *suspects*, with one death. One suspect is in flight at a
/// time, beside the other messages, and is blamed if the process dies.
class poison_search {
 public:
  /// A suspect becomes a dead letter after this many deaths.
  static constexpr std::size_t max_deaths = 3;
  /// For how long a new owner looks for a release note that comes late.
  static constexpr tick note_wait_ms = 15'000;

  /// Both are part of the partition's record, and must outlive the search. `alone`: the suspect in
  /// flight; 0: none.
  poison_search(std::uint64_t& alone, std::vector<queue_suspect>& listed) noexcept
      : alone_(alone), listed_(listed) {}

  /// The previous owner `dead` seems to have crashed. Watches the next `deliveries` of numbers up
  /// to `last`.
  void on_crash(std::uint64_t dead, std::uint64_t last, std::size_t deliveries, tick now);
  /// The process `incarnation` did not die of a message.
  /// Returns the messages that need not wait any longer.
  std::vector<std::uint64_t> on_released(std::uint64_t incarnation);
  /// Nothing is in flight, and the process has survived it.
  void on_clean_shutdown();

  /// The previous owner while it is presumed dead; otherwise 0.
  std::uint64_t predecessor() const noexcept { return predecessor_; }
  /// The predecessor, and the processes whose deaths count against a suspect.
  std::set<std::uint64_t> dead_processes() const;
  /// Whether a release note of the predecessor may still come, and would shorten the search.
  bool awaits_note(tick now) const noexcept;
  /// True: the caller must look for that note now.
  bool begin_note_read(tick now) noexcept;
  tick next_note_read() const noexcept { return next_note_read_; }

  bool is_active() const noexcept { return left_to_watch_ > 0 || !listed_.empty(); }
  /// Whether the message's delivery must wait for the commit of the record.
  bool is_listed(std::uint64_t number) const noexcept;
  /// Whether one more death would make it a dead letter.
  bool has_last_chance(std::uint64_t number) const noexcept;
  bool is_poison(std::uint64_t number) const noexcept;

  /// False: it is a suspect, and waits until `on_ended` returns it. `receiver`: suspects of
  /// different receivers take turns.
  bool admit(std::uint64_t number, std::uint32_t receiver);
  /// The delivery of an admitted message begins.
  void on_started(std::uint64_t number);
  /// The delivery has ended. `is_finished`: the message has left the partition. Returns the suspect
  /// that is next.
  std::optional<std::uint64_t> on_ended(std::uint64_t number, bool is_finished);

 private:
  static constexpr std::size_t max_listed = 8'192;  ///< further messages are not watched
  static constexpr tick note_poll_ms = 500;

  const queue_suspect* find(std::uint64_t number) const noexcept;

  std::uint64_t& alone_;
  std::vector<queue_suspect>& listed_;  ///< the suspects, and the watched messages
  std::set<std::uint64_t> watched_;  ///< in flight
  std::uint64_t predecessor_ = 0;
  tick crash_noticed_at_ = 0, next_note_read_ = 0;
  std::uint64_t last_ = 0;
  std::size_t left_to_watch_ = 0;
  std::uint64_t chosen_ = 0;  ///< the suspect that may be in flight; 0: any
  std::uint32_t chosen_receiver_ = 0;
  std::set<std::pair<std::uint32_t, std::uint64_t>> waiting_;  ///< suspects, by receiver
};

}  // namespace coppice::detail
