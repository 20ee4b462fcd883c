// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/detail/options.hpp>

namespace coppice::detail {

child_options::operator child_spec() const {
  return {.id = id,
          .restart = restart,
          .shutdown = shutdown,
          .start_deadline = start_deadline,
          .capacity = capacity,
          .overflow = overflow,
          .keep_mailbox = keep_mailbox,
          .reject_while_restarting = reject_while_restarting,
          .own_thread = own_thread,
          .significant = significant,
          .kind = kind,
          .mailbox_bytes = mailbox_bytes,
          .backoff = backoff,
          .park = park};
}

dynamic_options::operator dynamic_spec() const {
  return {.own = own, .child = child, .supervisor = supervisor, .most = max_children};
}

inbox_options::operator inbox_spec() const {
  return {.retry = retry,
          .each = attempt_timeout,
          .in_hand = max_in_flight,
          .most = capacity,
          .report_after = report_after};
}

group_options::operator group_spec() const {
  return {.id = id,
          .role = role,
          .copies = replicas,
          .in_hand = max_in_flight,
          .child = child,
          .idle = passivate_after,
          .most = capacity,
          .max_wait = max_wait,
          .max_copies = max_replicas,
          .inbox = inbox,
          .idempotency_ttl = idempotency_ttl,
          .rank = rank};
}

guard_options::operator guard_spec() const {
  return {.id = id,
          .retry = retry,
          .each = attempt_timeout,
          .breaker = breaker,
          .in_hand = max_in_flight,
          .per_second = per_second,
          .max_wait = max_wait};
}

queue_options::operator queue_spec() const {
  return {.id = id,
          .role = role,
          .retry = retry,
          .each = attempt_timeout,
          .life = time_to_live,
          .in_hand = max_in_flight,
          .most = capacity,
          .report_after = report_after};
}

}  // namespace coppice::detail
