// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/availability_private.hpp>
#include <coppice/runtime/engines/kafka/client_private.hpp>
#include <coppice/runtime/engines/kafka/health_private.hpp>
#include <coppice/runtime/engines/kafka/offsets_private.hpp>

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace coppice::detail::kafka {

using clock = std::chrono::steady_clock;

/// By partition.
using group_offsets = std::map<std::int32_t, group_offset>;

/// Makes all of librdkafka's blocking calls on the thread that calls `run`, and holds the results:
/// the health, the lag and the committed offsets of an assignment. Thread-safe.
class monitor {
 public:
  /// `consumer` need not be subscribed. The monitor serves its main queue.
  monitor(queue_config to, handle consumer, store::availability_listener listener);

  /// Returns after `stop`, when the handles have been destroyed.
  void run();
  /// No function of the caller is called after this returns. The caller must have released all its
  /// handles, so that `run` destroys them. False if `run` has not finished by `deadline`.
  bool stop(clock::time_point deadline);

  /// Signalled when the outage changes or a lookup ends.
  notifier& changes() noexcept { return changes_; }
  /// Applies `change`, and tells the listener of the result.
  void update(const std::function<void(health&)>& change);
  std::optional<error> outage() const;
  std::optional<std::uint64_t> lag() const;
  std::chrono::milliseconds stalled_for(bool with_unread) const;
  std::string stall_cause(bool with_unread) const;
  /// Measures the ends of the log with this handle. The consumer's sees no further than the first
  /// open transaction.
  void measure_with(handle producer);
  /// As of the last measurement; 0 if there was none.
  std::int64_t log_start(std::int32_t partition) const;

  /// Reads committed offsets, retrying until it succeeds. Replaces an earlier lookup, and an empty
  /// list only cancels that.
  void look_up(std::vector<std::int32_t> partitions);
  /// The outcome of the latest attempt, once.
  std::optional<result<group_offsets>> take_lookup();
  /// librdkafka's broker threads sleep for up to a second while they have nothing to fetch, and
  /// neither a resumed partition nor room in the queue wakes them. A request to each leader does.
  void wake_fetchers();
  /// Takes over the wait for a handle's threads.
  void dispose(handle retired);

 private:
  using offsets = std::map<std::int32_t, std::int64_t>;

  bool is_stopping() const;
  void read_errors();
  bool probe(rd_kafka_topic_t* topic);
  void serve_lookup();
  void measure_lag();
  result<group_offsets> read_committed(const std::vector<std::int32_t>& partitions,
                                       std::chrono::milliseconds timeout) const;
  /// `which` is `RD_KAFKA_OFFSET_BEGINNING` or `RD_KAFKA_OFFSET_END`. Omits partitions that fail.
  offsets read_log_offsets(const handle& client, std::int64_t which) const;

  const queue_config config_;
  notifier changes_;
  // Only for the thread that runs.
  handle consumer_;
  std::vector<std::int32_t> partitions_;  ///< those with a leader

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  store::availability_listener listener_;
  health health_;
  std::optional<std::string> reported_;
  std::uint64_t lag_ = 0;
  clock::time_point lag_expires_{};
  offsets log_starts_;
  stall_tracker stalls_;
  handle producer_;
  std::vector<std::int32_t> lookup_;
  std::uint64_t lookup_number_ = 0;
  bool lookup_has_failed_ = false;
  std::optional<result<group_offsets>> lookup_outcome_;
  std::vector<handle> retired_;
  bool has_work_ = false, wakes_fetchers_ = false, stopping_ = false, finished_ = false;
};

}  // namespace coppice::detail::kafka
