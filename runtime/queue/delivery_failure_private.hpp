// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/runtime/queue/detail/delivery_limiter.hpp>
#include <coppice/runtime/queue/detail/retry_policy.hpp>

namespace coppice::detail {

struct delivery_failure {
  retry_decision next;
  cause_ptr why;
  bool is_reminder = false;
};

/// Counts the failure against this node's build if that could not read the message.
inline void count_if_unreadable(const cell& where, const cause_ptr& why) {
  // The path in another node's cause begins with that node's name.
  if (const cause* const unread = find_cause(cause_kind::unreadable_event, why);
      unread && (unread->where.empty() || unread->where.starts_with('/')))
    where.home().failures->count_unreadable_message();
}

/// The same for an extra retry, unless the previous build could not read the message either.
inline void count_if_newly_unreadable(const cell& where, const retry_record& past,
                                      const cause_ptr& why) {
  if (past.causes.empty() || errc{past.causes.back().code} != errc::invalid)
    count_if_unreadable(where, why);
}

/// Records a delivery that has used an attempt, is damaged, or was answered with `retry_later`.
/// Any other that no consumer has taken is at most the consumer's refusal. `where`: a partition or
/// a broker bridge.
inline void record_delivery_failure(delivery_limiter& queue, const cell& where,
                                    const delivery_failure& x) {
  using kind = retry_decision::kind;
  if (x.next.what == kind::retry || x.next.what == kind::dead_letter) {
    queue.failures.add(1);
    count_if_unreadable(where, x.why);
    record_failure({x.is_reminder ? failure_type::reminder : failure_type::delivery, where,
                    name(x.next.code), x.why});
  } else if (x.next.code == errc::later) {
    record_failure({failure_type::postponed, where, {}, x.why});
  }
}

}  // namespace coppice::detail
