// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/receiver.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/queue/detail/delivery_limiter.hpp>
#include <coppice/runtime/queue/detail/outgoing.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/runtime/queue/detail/topic_context.hpp>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Publishes a topic's messages: one turn adds a message to its outbox for each subscription.
class topic_publisher {
 public:
  topic_publisher(cell& here, persister& record, std::shared_ptr<topic_context> topic) noexcept
      : here_(here), record_(record), topic_(std::move(topic)) {}

  /// The read that has to precede the next message, if any. Its result goes to `take`.
  std::optional<store::look> question();
  store::address store_for_question() const;
  void take(const store::record& found);
  result<done> publish(const encoded_event& event);

 private:
  struct subscriber {
    std::shared_ptr<receiver_backlog> backlog;
    std::uint64_t most;
  };

  void merge_subscriptions();
  void send_to_feeds(const encoded_event& event);

  cell& here_;
  persister& record_;
  const std::shared_ptr<topic_context> topic_;
  topic_context::subscriptions stored_, declared_;
  std::uint64_t declared_version_ = 0;
  std::optional<tick> read_at_;  ///< when `stored_` was requested
  std::vector<subscriber> subscribers_;  ///< both together
};

struct topic_state {};

/// Never sent. It shows other nodes that the group is a topic, which needs the schema of each send.
struct topic_marker {
  static constexpr std::string_view name = "coppice.topic";
  std::uint32_t partition = 0;
  static constexpr auto key = &topic_marker::partition;
};

/// One of a topic's 32 partitions.
template <request_event E>
class topic_partition final : public durable<topic_state, E, check_partition, topic_marker> {
 public:
  static constexpr std::uint32_t always = queue_lanes;
  using look_around = check_partition;

  static std::string key_for(keyed_group& group, const E& event, const call_mark* mark) {
    if constexpr (keyed_event<E>) return std::to_string(partition_for(key_of(event)));
    else return group.any_key(mark);
  }

  explicit topic_partition(std::shared_ptr<topic_context> topic)
      : publisher_(*this->cell_, durable_turns::persister_of(*this), std::move(topic)) {}

  task<result<done>> on(const E& event) {
    if (auto question = publisher_.question()) {
      auto asked = this->actor_base::ask(publisher_.store_for_question(), std::move(*question),
                                         longest_wait);
      const auto found = co_await asked;
      publisher_.take(found.value());
    }
    co_return publisher_.publish(encoded_event::of(event));
  }
  /// It acts only on requests, and their commits find out if another node has written its record.
  void on(const check_partition&) {}
  void on(const topic_marker&) {}

 private:
  topic_publisher publisher_;
};

template <request_event E>
inline constexpr bool is_topic_partition<topic_partition<E>> = true;

}  // namespace coppice::detail
