// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/broker.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Tracks the messages that a node has received from a broker and not yet acknowledged. Pure.
///
/// When a connection ends, the broker redelivers its messages, and may drop those that exceed a
/// delivery limit. The node therefore keeps the messages that are waiting for the store, and does
/// not subscribe again until they are stored or handled.
class broker_intake {
 public:
  struct message : event_broker::taken {
    std::uint64_t connection = 0;
    bool awaits_store = false;
  };

  /// False: it is the redelivery of a finished message, and only needs to be acknowledged.
  bool receive(event_broker::taken delivery);
  /// The messages to process now. Each comes back through `retry`, `finish` or `release`.
  std::vector<message> take_ready() { return std::exchange(ready_, {}); }
  /// Whether to write the message to the store. False: discard it; its redelivery is written.
  bool begin_write(message& m);
  void retry(message m);
  /// The message is stored or handled. True: acknowledge it, because its connection is still open.
  bool finish(message& m);
  /// The store will never accept the message, so it must not keep the node from subscribing.
  void release(message& m);

  void connection_lost();
  bool may_subscribe() const noexcept { return orphans_ == 0; }

 private:
  /// The message id and a hash of the body: other producers may reuse ids.
  using identity = std::pair<std::string, std::size_t>;
  static identity identity_of(const event_broker::taken& m);

  std::vector<message> ready_;
  std::deque<identity> unacknowledged_;  ///< finished after their connection had ended
  std::uint64_t connection_ = 0;
  std::size_t awaiting_store_ = 0;
  std::size_t orphans_ = 0;  ///< those of `awaiting_store_` whose connection has ended
};

}  // namespace coppice::detail
