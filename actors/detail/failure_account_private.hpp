// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/failing_starts_private.hpp>
#include <coppice/actors/detail/failure_type_private.hpp>
#include <coppice/actors/detail/recent_failures_private.hpp>
#include <coppice/actors/detail/status_board_private.hpp>
#include <coppice/actors/event.hpp>
#include <coppice/actors/exit_reason.hpp>
#include <coppice/actors/result.hpp>

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

/// The one account of an actor system's failed work. The log, the metrics, the status and the
/// dashboard read it. See docs/internals/failures.md.
///
///     record_failure({failure_type::refusal, receiver, "the mailbox is full"});
namespace coppice::detail {

class cell;
struct request;
struct turn;

/// The actors of a group and the numbered children of a dynamic supervisor can be countless, so
/// their failures are kept under their parent's path.
std::string failure_group_of(const cell& failed);
struct waiting;

/// One failure. Its texts are formatted only on demand. Valid during the call only.
struct failed_work {
  failure_type type;
  const cell& where;
  std::string_view summary;  ///< precedes `why`; either may be empty
  cause_ptr why{};

  /// `summary` and `why`, with a bounded length.
  std::string cause_text() const;
};

/// Counts are exact, and causes are sampled. Beyond the sampling rate, a failure takes no lock and
/// formats nothing, unless it is a failed start. Thread-safe.
class failure_account {
 public:
  /// For each type.
  static constexpr std::uint32_t samples_per_window = 10;
  static constexpr tick window_ms = 10;

  /// Gets every failure, on any thread and possibly under a mailbox's lock. It must neither block
  /// nor send messages. It is set before the first actor starts.
  std::function<void(const failed_work&, bool is_due_for_log)> listener;

  void record(const failed_work& failure) noexcept;
  /// An actor is restarted because it has crashed.
  void count_restart() noexcept { restarts_.fetch_add(1, std::memory_order_relaxed); }
  /// A delivery has failed because this build cannot read its message.
  void count_unreadable_message() noexcept { ++unreadable_messages_; }
  /// A request that may belong to the handler of a delivery was answered with `crashed`.
  void count_crashed_request() noexcept { ++crashed_requests_; }
  void on_started(const cell& child) {
    if (has_failing_starts_.load(std::memory_order_relaxed)) end_streak(child);
  }
  /// A supervisor holds the result while it intends to start `child` again.
  std::shared_ptr<const void> pin_failed_start(const cell& child);

  std::uint64_t count(failure_type type) const noexcept;
  std::uint64_t restarts() const noexcept { return restarts_.load(std::memory_order_relaxed); }
  std::uint64_t unreadable_messages() const noexcept { return unreadable_messages_; }
  std::uint64_t crashed_requests() const noexcept { return crashed_requests_; }
  /// One for each group, the newest first.
  std::vector<failure_sample> latest(failure_type type) const;
  std::vector<failing_starts::streak> failed_starts(tick now);
  status_board& board() noexcept { return board_; }

 private:
  struct alignas(64) tally {
    std::atomic<std::uint64_t> count{0};
    std::atomic<tick> window{0};
    std::atomic<std::uint32_t> samples{0};  ///< in that window
    recent_failures recent;  ///< protected by the mutex

    bool admits_sample(tick now) noexcept;
  };

  bool keep_sample(const failed_work& failure, recent_failures& in);
  void end_streak(const cell& child);

  std::array<tally, failure_types.size()> by_type_;
  std::atomic<std::uint64_t> restarts_{0}, unreadable_messages_{0}, crashed_requests_{0};
  std::atomic<bool> has_failing_starts_{false};
  mutable std::mutex mutex_;
  failing_starts starts_;
  status_board board_;
};

/// Records it in the account of its actor's system.
void record_failure(const failed_work& failure) noexcept;

/// Records a crash, and gives its report to the system's observer, which logs it. `handling` is
/// null if no message was being handled.
void record_crash(const cell& where, const event_type* handling, const exit_reason& why,
                  bool is_in_delivery) noexcept;

/// Records the error that a handler of `where` has returned for `x`, unless another place does.
void record_error_reply(const cell& where, const request& x, const error& reply) noexcept;

/// The request for which `asker` waits with `wait` was answered with `crashed`. `turns`: the first
/// of the asker's open turns.
void record_crashed_request(const cell& asker, const waiting& wait, const turn* turns) noexcept;

/// Whether an incarnation that has ended with `why` has called `record_crash` itself. A link or a
/// watch may instead have propagated another actor's crash.
bool is_own_crash(const exit_reason& why, std::string_view path,
                  std::uint32_t incarnation) noexcept;

}  // namespace coppice::detail
