// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>
#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/supervision/options.hpp>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace coppice {
class children;
}

/// The receivers of outbox messages: durable groups, queues and topics.
namespace coppice::detail {

class metric_series;

/// A node's view of one receiver's backlog. The receiver need not be declared on this node.
/// Thread-safe.
class receiver_backlog {
 public:
  receiver_backlog(core& home, std::string receiver) : id(std::move(receiver)), home_(home) {}

  /// An estimate of the messages that the receiver has not handled yet.
  std::uint64_t size() const noexcept { return unreported + reported; }

  const std::string id;
  std::atomic<std::uint64_t> unreported{0};  ///< written on this node, and not in `reported` yet
  std::atomic<std::uint64_t> reported{0};  ///< by the receiver's partitions and by scans
  std::atomic<std::uint64_t> limit{0};  ///< 0: it is unknown
  std::atomic<const receiver_backlog*> topic{nullptr};  ///< that the receiver subscribes to here

  // The metrics appear when they are first used.
  void count_sent(std::uint64_t messages);
  void count_refused();
  void show_waiting(std::uint64_t messages);

 private:
  core& home_;
  std::atomic<metric_series*> sent_{nullptr};
};

/// A receiver as this node's tree declares it.
struct receiver {
  enum class kind : std::uint8_t { keyed, singleton, topic, queue };

  kind what = kind::keyed;
  std::shared_ptr<receiver_backlog> backlog{};
  cell_ptr address{};  ///< the one that senders hold
  store::address at{};  ///< for the relay, which a silent shard must not stop
  queue_options queue{};  ///< the queue that adopts its rows: its inbox, or the receiver itself
  /// Adds the inbox of a queue on a broker. Null for other receivers.
  std::function<void(children&)> build_broker_inbox{};
  std::chrono::milliseconds idempotency_ttl{0};

  bool has_inbox() const noexcept { return what != kind::queue || build_broker_inbox != nullptr; }
};
using receiver_ptr = std::shared_ptr<const receiver>;

/// Records that the queue with this id subscribes to the topic with that id.
void declare_subscription(core& home, const std::string& queue, const std::string& topic);

/// The id of a child that belongs to the child `id`: the two joined, and shortened if necessary.
std::string derived_id(const std::string& id, std::string_view suffix);

/// Tells the node's relay that the tree has declared a receiver.
struct receiver_declared {
  using runtime_only = void;
  receiver_ptr which;
};

/// Tells the node's relay that a commit with outbox rows has ended, successfully or not.
struct rows_written {
  using runtime_only = void;
  std::shared_ptr<receiver_backlog> to;
  std::uint32_t partition = 0;
  std::uint32_t messages = 0;  ///< they are counted in `receiver_backlog::unreported`
  std::int64_t due = 0;  ///< of the earliest reminder, in milliseconds since 1970; 0: messages
};

}  // namespace coppice::detail
