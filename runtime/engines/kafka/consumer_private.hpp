// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/kafka/client_private.hpp>
#include <coppice/runtime/engines/kafka/committer_private.hpp>
#include <coppice/runtime/engines/kafka/monitor_private.hpp>
#include <coppice/runtime/engines/kafka/offsets_private.hpp>
#include <coppice/runtime/queue/detail/partitioned_broker.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace coppice::detail::kafka {

/// One member of a consumer group; see `partitioned_broker` for its functions. The group waits for
/// the answer to a rebalance event. An assignment is answered when the monitor has read the
/// committed offsets, and a revocation by `finish_revocation`.
class consumer {
 public:
  using fetched = partitioned_broker::fetched;

  /// All arguments must outlive the consumer.
  consumer(rd_kafka_t* client, const queue_config& to, monitor& watcher);

  void subscribe(bool joins);
  fetched fetch(std::size_t most);
  void pause(std::int32_t partition, bool paused);
  void seek(const partitioned_broker::position& to);
  void commit(const std::vector<partitioned_broker::position>& offsets);
  void finish_revocation();
  /// Commits and leaves the group, as far as `deadline` allows. Nothing may be called afterwards.
  void close(clock::time_point deadline);

 private:
  struct owned_partition {
    cursor offsets;
    bool paused = false;
  };

  void read_record(const rd_kafka_message_t& message, fetched& into);
  void read_error(rd_kafka_event_t* event, fetched& into);
  void read_rebalance(rd_kafka_event_t* event, fetched& into);
  void send_seek(std::int32_t partition, std::int64_t offset);
  /// Whether `offset` must be ignored, because the last seek may not have taken effect.
  bool repeats_seek(std::int32_t partition, cursor& at, std::int64_t offset);
  void check_for_loss(std::int32_t partition, const cursor& at, std::int64_t offset, fetched& into);
  void finish_assignment(fetched& into);
  void assign(const partition_list& partitions);
  void unassign();
  void set_denied(const std::string& reason);
  void recheck_permission();
  void check(rd_kafka_resp_err_t code);
  void check(rd_kafka_error_t* failure);

  rd_kafka_t* const client_;
  const queue_config& config_;
  monitor& monitor_;
  const bool cooperative_;
  const owned<rd_kafka_queue_t> events_;
  committer committer_;
  std::map<std::int32_t, owned_partition> partitions_;
  bool subscribed_ = false, assigning_ = false, lost_ = false, denied_ = false;
  std::optional<std::vector<std::int32_t>> revoking_;
  std::size_t records_since_wake_ = 0, bytes_since_wake_ = 0;
  clock::time_point next_recheck_{};
  std::optional<clock::time_point> joining_since_;  ///< none: it has its assignment
  std::string trouble_, last_error_;
};

}  // namespace coppice::detail::kafka
