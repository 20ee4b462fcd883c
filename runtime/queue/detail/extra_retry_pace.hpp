// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <cstdint>
#include <map>
#include <mutex>
#include <string>

namespace coppice::detail {

/// Decides when a node's queues may begin extra retries. Messages that have failed before are
/// likely to fail again, and a burst of crashes would exceed a supervisor's restart intensity. A
/// retry that may cause a crash is therefore a *trial*, and a node runs one trial at a time. Pure
/// and thread-safe.
class extra_retry_pace {
 public:
  static constexpr tick interval_ms = 20;  ///< between two retries of a queue
  /// The wait after a crash, and the longest wait for a trial's outcome. It is the default period
  /// of a restart intensity.
  static constexpr tick trial_ms = 5'000;

  struct retry {
    bool is_for_operator = false;  ///< otherwise it is for a new build
    /// An exception restarts the whole consumer, and not only the actor of one key.
    bool has_shared_consumer = false;
    bool has_crashed = false;  ///< in an earlier delivery of this message
    bool is_trial = false;  ///< set by `try_begin`
  };
  enum class outcome : std::uint8_t { handled, failed, crashed, not_delivered };

  /// False: ask again after `interval_ms`.
  bool try_begin(const std::string& queue, retry& next, tick now);
  /// Need not be called, as when a partition has moved.
  void on_ended(const std::string& queue, const retry& which, outcome how, tick now);

 private:
  struct queue_state {
    tick next = 0;
    /// An operator's retries that need not wait for `next`. Each success adds two.
    std::uint32_t credits = 0;
    tick operator_waits_until = 0;
    /// The last outcome counts until this time.
    tick judged_until = 0;
    bool has_crashed = false;
  };

  std::mutex mutex_;
  std::map<std::string, queue_state> queues_;
  tick next_trial_ = 0, calm_from_ = 0, operator_waits_until_ = 0;
};

}  // namespace coppice::detail
