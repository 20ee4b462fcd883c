// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace coppice::detail {

class partitioned_broker;

/// A queue on an external broker. It only publishes, consumes and acknowledges: failed messages go
/// to the store, which has the retries and dead letters. Functions may block for a few seconds. Not
/// thread-safe.
class event_broker {
 public:
  /// What travels beside a message's body.
  struct headers {
    std::string traceparent{};  ///< empty: the message has none
    std::int64_t enqueued_ms = 0;  ///< since 1970; 0: the producer has not set it
    std::optional<std::string> key{};  ///< selects the partition of a `partitioned_broker`
    std::string event{};  ///< its name; empty: it is bare, or the producer has sent none
    std::string deferral{};  ///< see `deferral_text`
  };
  struct taken {
    std::uint64_t tag = 0;  ///< for `acknowledge`
    bool again = false;  ///< a redelivery: an earlier delivery was not acknowledged
    std::string body;
    std::string names{};  ///< see `attach_names`; empty: the producer has sent none
    std::string id{};  ///< the same in each delivery; empty: the producer has set none
    headers with{};
  };
  /// A publish that has ended without a confirmation.
  struct failure {
    std::uint64_t number = 0;
    /// `invalid`: the broker will never take this message. `unreachable`: it does not have it.
    /// `timeout`: it may have it.
    error why;
  };
  struct incoming {
    std::vector<std::uint64_t> kept;  ///< numbers of the messages that are now durable
    std::vector<std::uint64_t> refused;
    std::vector<taken> events;
    std::string warning{};  ///< for the log; empty: none
    std::vector<failure> failed{};
  };

  event_broker() = default;
  virtual ~event_broker() = default;
  event_broker(const event_broker&) = delete;
  event_broker& operator=(const event_broker&) = delete;

  /// Null unless this broker is consumed by partition and offset.
  virtual partitioned_broker* partitioned() noexcept { return nullptr; }
  /// The hashes of the event's field names, to be sent beside the body of each message.
  virtual void attach_names(const std::string&) {}
  /// Connects to the next server and forgets all messages in flight. `prefetch` limits the
  /// unacknowledged deliveries; with 0 the connection only publishes.
  virtual result<void> open(std::uint32_t prefetch) = 0;
  /// After an error from these functions the caller must call `open` again. `number` must increase.
  virtual result<void> publish(std::uint64_t number, const std::string& body,
                               const headers& with) = 0;
  virtual result<void> acknowledge(std::uint64_t tag) = 0;
  /// Confirms that arrived before an error are returned before that error.
  virtual result<incoming> poll() = 0;
  /// Calls `then` once, on another thread, when the broker has sent something.
  virtual void wait(std::function<void()> then) = 0;
  /// After this returns, no callback is running or will run.
  virtual void forget() = 0;
};

}  // namespace coppice::detail
