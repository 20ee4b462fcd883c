// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/extra_retry_pace.hpp>

#include <algorithm>

namespace coppice::detail {

bool extra_retry_pace::try_begin(bool is_for_operator, tick now) {
  const std::lock_guard lock{mutex_};
  if (now >= credits_until_) credits_ = 0;
  if (now >= next_ && (is_for_operator || now >= operator_waits_until_)) {
    next_ = now + interval_ms;
    return true;
  }
  if (!is_for_operator) return false;
  if (credits_ == 0) {
    operator_waits_until_ = now + 5 * interval_ms;
    return false;
  }
  --credits_;
  return true;
}

void extra_retry_pace::on_answered(bool is_handled, tick now) {
  constexpr std::uint32_t max_credits = 256;
  constexpr tick credit_lifetime_ms = 5'000;
  const std::lock_guard lock{mutex_};
  credits_ = std::min(credits_ + (is_handled ? 2 : 1), max_credits);
  credits_until_ = now + credit_lifetime_ms;
}

}  // namespace coppice::detail
