// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace coppice::detail {

/// A queue that other servers keep. It puts, takes and confirms, and nothing else: what has failed
/// goes into the store, with its tries, pauses and letters. Its functions may block, for some
/// seconds at most. Not thread-safe.
class event_broker {
 public:
  struct taken {
    std::uint64_t tag = 0;  ///< for `confirm`
    bool again = false;  ///< somebody has had it before, and did not confirm it
    std::string body;
    std::string names{};  ///< see `attach_names`; empty: the producer has sent none
    std::string id{};  ///< the same in each delivery; empty: the producer has set none
  };
  struct incoming {
    std::vector<std::uint64_t> kept;  ///< numbers of what was put: it survives
    std::vector<std::uint64_t> refused;
    std::vector<taken> events;
    std::string warning{};  ///< for the log; empty: none
  };

  event_broker() = default;
  virtual ~event_broker() = default;
  event_broker(const event_broker&) = delete;
  event_broker& operator=(const event_broker&) = delete;

  /// The hashes of the event's field names, to be sent beside the body of each message.
  virtual void attach_names(const std::string&) {}
  /// Connects to the next server; what was under way is forgotten. Takes so many events at a time;
  /// 0: it only puts.
  virtual result<void> open(std::uint32_t in_hand) = 0;
  /// After an error of these it has to be opened anew. `number` rises.
  virtual result<void> put(std::uint64_t number, const std::string& body) = 0;
  virtual result<void> confirm(std::uint64_t tag) = 0;
  /// What was heard before an error is told first.
  virtual result<incoming> hear() = 0;
  /// Calls `then` once, on another thread, when there is something to hear.
  virtual void wait(std::function<void()> then) = 0;
  /// After this nothing is called, nor runs any more.
  virtual void forget() = 0;
};

}  // namespace coppice::detail
