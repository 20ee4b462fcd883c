// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/kafka/client_private.hpp>
#include <coppice/runtime/engines/kafka/monitor_private.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace coppice::detail::kafka {

/// Commits the latest offset of each partition, with one request in flight, and repeats a failed
/// commit until the partition is dropped.
class committer {
 public:
  /// All arguments must outlive the committer.
  committer(rd_kafka_t* consumer, const queue_config& to, notifier& replies);

  void set(std::int32_t partition, std::int64_t offset) { uncommitted_[partition] = offset; }
  void drop(std::int32_t partition) { uncommitted_.erase(partition); }
  /// Reads a reply and sends what is due, without waiting for the outcome.
  void advance();
  /// Waits until all offsets are committed, or until the group refuses this member's commits.
  void flush(clock::time_point deadline);
  /// The reason of the latest failure that a rebalance does not explain, once; empty: none.
  std::string take_trouble();

 private:
  void send();
  bool may_be_joining();
  /// False if a repeat cannot succeed before the member has joined again.
  bool receive(int timeout_ms);

  rd_kafka_t* const consumer_;
  const queue_config& config_;
  const std::string metadata_;
  const owned<rd_kafka_queue_t> replies_;
  std::map<std::int32_t, std::int64_t> uncommitted_;
  bool in_flight_ = false;
  clock::time_point next_attempt_{};
  std::optional<clock::time_point> held_since_;
  std::string trouble_;
};

}  // namespace coppice::detail::kafka
