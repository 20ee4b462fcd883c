// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <cstdint>
#include <mutex>

namespace coppice::detail {

/// Decides when one queue may begin extra retries on this node. Messages that have failed before
/// are likely to fail again, and must leave the consumer's time to the others. Pure and
/// thread-safe.
class extra_retry_pace {
 public:
  static constexpr tick interval_ms = 20;  ///< between two retries

  /// `is_for_operator` false: it is for a new build. False: ask again after `interval_ms`.
  bool try_begin(bool is_for_operator, tick now);
  /// The consumer has answered an operator's retry.
  void on_answered(bool is_handled, tick now);

 private:
  std::mutex mutex_;
  tick next_ = 0, operator_waits_until_ = 0;
  /// An operator's retries that need not wait for `next_`. A success adds two, and a failure one.
  std::uint32_t credits_ = 0;
  tick credits_until_ = 0;
};

}  // namespace coppice::detail
