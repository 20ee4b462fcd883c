// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>
#include <coppice/supervision/options.hpp>

#include <cstdint>
#include <string>
#include <vector>

/// What becomes of a message whose delivery has failed. Pure.
namespace coppice::detail {

/// The row of a message that awaits a retry, and has therefore left its block. Stored: fields may
/// only be appended.
struct retry_record {
  std::int64_t due = 0;  ///< in milliseconds since 1970
  std::uint32_t failures = 0;  ///< consecutive ones, for the backoff
  std::uint32_t tries = 0;  ///< the failures that count as attempts
  std::vector<queue_cause> causes{};
  std::string event{};  ///< as a block of its own
  /// The first failure, in milliseconds since 1970. 0: the message has only had to wait, or an
  /// earlier release has written the row.
  std::int64_t first_failure = 0;
  std::uint64_t builds = 0;  ///< the `serving_builds::id` at the start of the last delivery
  std::uint32_t extra_failures = 0;  ///< of extra retries, which `failures` does not count
  bool kills_process = false;  ///< see `retry_decision`
};

struct failed_delivery {
  errc code = errc::failed;
  bool executed = false;  ///< a handler may have run
  bool started = false;  ///< the consumer has reported the start of the attempt
  bool killed_nodes = false;  ///< several nodes were lost while they had it in flight
  bool is_permanent = false;  ///< no retry can succeed
};

struct retry_decision {
  enum class kind : std::uint8_t {
    postpone,  ///< retry without using an attempt
    consumer_unavailable,  ///< the same, and it counts towards opening the circuit breaker
    retry,
    dead_letter
  };
  kind what = kind::retry;
  errc code = errc::failed;  ///< to be recorded
  bool kills_process = false;  ///< a periodic reminder that would otherwise be a poison message
};

/// What the retry of a reminder depends on, in milliseconds.
struct reminder_timing {
  std::int64_t period = 0;  ///< 0: it is not periodic
  std::int64_t early_by = 0;  ///< by the clock of its actor; 0: it was due
};

/// Whether the error says that no consumer took the message, so that the message is not to blame.
bool is_consumer_unavailable(errc code);
/// Whether the refusal may end at any time, so that the message is retried at short intervals.
constexpr bool is_polled_refusal(errc code) {
  return code == errc::limit || code == errc::quarantined;
}

retry_decision decide_retry(const queue_options& spec, const retry_record& past,
                            const failed_delivery& failure);

/// Appends a cause, or counts it with the last one if that is the same. `cause.at` is the time now.
void add_cause(retry_record& to, queue_cause cause);

/// Records a failure that is to be retried, sets `due`, and returns the delay in milliseconds.
/// `enqueued_at` is in milliseconds since 1970.
std::int64_t schedule_retry(const queue_options& spec, retry_record& record, retry_decision how,
                            queue_cause cause, std::int64_t enqueued_at, std::uint64_t random,
                            reminder_timing reminder = {});

/// Records the failure of an extra retry, which changes neither the attempts nor the due time.
/// Returns the delay that is left, in milliseconds.
std::int64_t record_extra_failure(const queue_options& spec, retry_record& record,
                                  queue_cause cause);

/// When the message began to fail, in milliseconds since 1970. 0: it has only waited for a busy
/// consumer, or for a reminder's time.
std::int64_t failing_since(const retry_record& record);

/// The delay that is left of a stored retry, even if the wall clock has been set back.
std::int64_t remaining_delay(const queue_options& spec, const retry_record& record,
                             std::int64_t now);

/// How many milliseconds a delivery may wait for its handler to start. Each delivery joins the end
/// of the mailbox, so one for a busy consumer may wait as long as its message is old.
std::int64_t start_wait(const queue_options& spec, const retry_record& record, std::int64_t age);

}  // namespace coppice::detail
