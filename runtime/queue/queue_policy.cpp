// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/queue_policy_private.hpp>

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <algorithm>
#include <memory>

namespace coppice::detail {

outbox_adoption::source queue_policy::rows_to_adopt() const {
  if (queue_.source.receiver.empty()) return {};
  const internal_limits& limits = context_of(here_).limits;
  return {outbox_prefix(queue_.source.receiver, index_), limits.message_rows_per_scan,
          limits.rows_added_to_scan};
}

  /// Only a durable keyed group qualifies. The delivery log of other durable consumers depends on
  /// settled ranges, which are known only for the current, uncommitted state.
std::size_t queue_policy::early_window() const {
  if (!queue_.consumer) return 0;
  const receiver_ptr consumer = durable_registry::of(here_.home()).receiver_at(*queue_.consumer);
  if (!consumer || consumer->what != receiver::kind::keyed) return 0;
  return std::min(queue_.spec.max_in_flight, context_of(here_).limits.early_deliveries);
}

  /// The stored key orders the deliveries, and this build's key selects the consumer. If they
  /// differed, a keyed consumer would get its messages out of order, and take the earlier ones for
  /// duplicates.
partition_policy::routing queue_policy::route(const request& message,
                                              std::uint32_t stored_key) const {
  if (!context_of(here_).rules.check_stored_key) return {};
  const schema::key_reader key_in = queue_.event_schema.key_in;
  const std::string key = key_in ? key_in(message) : std::string{};
  if (!key_in || order_hash(key) == stored_key) return {.key = route_hash(key)};
  if (stored_key == partition_schedule::no_key)
    return {.conflict =
                "it was stored without a key, and the event has a `key` in this build; retry it "
                "to deliver it under that key"};
  return {.conflict =
              "it was stored under another key: the event's `key` has changed; retry it to "
              "deliver it under the new key"};
}

std::unique_ptr<partition_policy> make_queue_policy(delivery_limiter& queue, const cell& here,
                                                    std::uint32_t index) {
  return std::make_unique<queue_policy>(queue, here, index);
}

}  // namespace coppice::detail
