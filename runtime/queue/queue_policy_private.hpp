// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/queue/detail/partition_schedule.hpp>
#include <coppice/runtime/queue/partition_policy_private.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace coppice::detail {

/// The policy for the partitions of a queue, whose messages are the consumer's events.
class queue_policy : public partition_policy {
 public:
  queue_policy(const delivery_limiter& queue, const cell& here, std::uint32_t index) noexcept
      : queue_(queue), here_(here), index_(index) {}

  bool gathers_commits() const noexcept override { return false; }
  std::optional<std::uint64_t> own_capacity() const noexcept override { return std::nullopt; }

  outbox_adoption::source rows_to_adopt() const override;
  /// The row holds activities, or the sender's build had a durable group with this queue's id.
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

  std::size_t early_window() const override;
  void name_span(request&) const override {}

  routing route(const request& message, std::uint32_t stored_key) const override;

 private:
  const delivery_limiter& queue_;
  const cell& here_;
  const std::uint32_t index_;
};

}  // namespace coppice::detail
