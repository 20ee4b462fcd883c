// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/broker.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <vector>

namespace coppice::detail::kafka {

/// The records of a producer that have no outcome yet. Each is waiting, or in flight, which means
/// that librdkafka has it. A record that Kafka has certainly not appended can wait again, and keeps
/// its place. The caller bounds their number. Pure.
///
/// Kafka refuses a whole batch for one bad record, or for its total size, and librdkafka splits no
/// batch. After a refusal the backlog therefore limits the bytes in flight. It starts with one
/// record, and allows as many more bytes as Kafka confirms, up to half of a batch that was too
/// large. A bad record thus ends up in a batch of its own.
class publish_backlog {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using numbers = std::vector<std::uint64_t>;
  /// How long the limit lasts after the last refusal. An operator may raise the topic's limit.
  static constexpr std::chrono::minutes limit_lifetime{5};

  struct record {
    std::uint64_t number = 0;
    std::string body{}, names{};
    event_broker::headers with{};
    time_point expires{};  ///< it is not sent after that
  };

  void add(record r);
  bool has_waiting() const noexcept { return !waiting_.empty(); }
  bool has_in_flight() const noexcept { return !in_flight_.empty(); }

  /// The first waiting record, if the limit allows it now; otherwise null.
  const record* next(time_point now);
  /// The record that `next` has returned is in flight.
  void mark_sent();

  // The outcomes of a record in flight.
  void confirm(std::uint64_t number);
  void fail(std::uint64_t number, bool may_be_stored);
  void take_back(std::uint64_t number);
  /// Kafka has refused these records in flight as one batch. Each still needs its outcome.
  void limit_after(const numbers& batch, bool was_too_large, time_point now);

  /// Records may be taken back from now on. Nothing may be sent until `resume`.
  void interrupt() noexcept { is_interrupted_ = true; }
  /// Call it when nothing is in flight. Removes the waiting records that would break their key's
  /// order, because a later record may have been stored since `interrupt`.
  numbers resume();

  /// Removes the waiting records that have expired.
  numbers take_expired(time_point now);
  /// No present record is sent, or sent again.
  void expire_all();

 private:
  static constexpr std::size_t unlimited = std::numeric_limits<std::size_t>::max() / 2;
  using by_number = std::map<std::uint64_t, record>;

  by_number::node_type land(std::uint64_t number);
  void remember_stored(const record& r);

  by_number waiting_, in_flight_;
  std::size_t bytes_in_flight_ = 0;
  std::size_t window_ = unlimited, ceiling_ = unlimited;  ///< the smaller one is the limit
  time_point limited_until_{};
  bool is_interrupted_ = false;
  std::map<std::string, std::uint64_t> last_stored_;  ///< by key, since `interrupt`
};

}  // namespace coppice::detail::kafka
