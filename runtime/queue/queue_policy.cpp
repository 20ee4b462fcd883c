// SPDX-License-Identifier: BSD-3-Clause
// The policy for the partitions of a queue, whose messages are the consumer's events.
#include <coppice/runtime/queue/partition_policy_private.hpp>

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/detail/schema.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/queue/detail/partition_schedule.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <memory>

namespace coppice::detail {

namespace {

class queue_policy final : public partition_policy {
 public:
  queue_policy(const delivery_limiter& queue, const cell& here, std::uint32_t index) noexcept
      : queue_(queue), here_(here), index_(index) {}

  bool gathers_commits() const noexcept override { return false; }
  std::optional<std::uint64_t> own_capacity() const noexcept override { return std::nullopt; }

  outbox_adoption::source rows_to_adopt() const override {
    if (queue_.source.receiver.empty()) return {};
    const internal_limits& limits = context_of(here_).limits;
    return {outbox_prefix(queue_.source.receiver, index_), limits.message_rows_per_scan,
            limits.rows_added_to_scan};
  }
  /// The sender's build had a durable group with this queue's id.
  bool must_unwrap(const outbox_row& row) const noexcept override { return row.shape.empty(); }

  bool schedules_by_receiver() const noexcept override { return false; }
  std::uint32_t receiver_of(std::string_view) const override {
    return partition_schedule::no_receiver;
  }
  std::uint16_t sender_of(const event_row& e) const override {
    return static_cast<std::uint16_t>(e.sender);
  }
  void limit_receivers(partition_schedule&) const override {}
  bool has_many_receivers() const noexcept override {
    return queue_.consumer && queue_.consumer->type().keyed;
  }

  /// Only a durable keyed group qualifies. The delivery log of other durable consumers depends on
  /// settled ranges, which are known only for the current, uncommitted state.
  std::size_t early_window() const override {
    if (!queue_.consumer) return 0;
    const receiver_ptr consumer = durable_registry::of(here_.home()).receiver_at(*queue_.consumer);
    if (!consumer || consumer->what != receiver::kind::keyed) return 0;
    return std::min(queue_.spec.in_hand, context_of(here_).limits.early_deliveries);
  }

  void name_span(request&) const override {}

  /// The stored key orders the deliveries, and this build's key selects the consumer. If they
  /// differed, a keyed consumer would get its messages out of order, and take the earlier ones for
  /// duplicates.
  routing route(const request& message, std::uint32_t stored_key) const override {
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

  errc classify_failure(errc code, bool) const noexcept override { return code; }

 private:
  const delivery_limiter& queue_;
  const cell& here_;
  const std::uint32_t index_;
};

}  // namespace

std::unique_ptr<partition_policy> make_queue_policy(delivery_limiter& queue, const cell& here,
                                                    std::uint32_t index) {
  return std::make_unique<queue_policy>(queue, here, index);
}

}  // namespace coppice::detail
