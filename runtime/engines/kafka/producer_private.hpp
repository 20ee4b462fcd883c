// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/kafka/client_private.hpp>
#include <coppice/runtime/engines/kafka/epoch_fence_private.hpp>
#include <coppice/runtime/engines/kafka/monitor_private.hpp>
#include <coppice/runtime/engines/kafka/publish_backlog_private.hpp>
#include <coppice/runtime/queue/detail/broker.hpp>

#include <chrono>
#include <cstdint>
#include <memory>
#include <set>
#include <string>

namespace coppice::detail::kafka {

/// An idempotent producer that stores each publish at most once. It replaces its handle after a
/// fatal error, and when the handle's `epoch_fence` has closed. It sends a record again only if
/// Kafka has certainly not appended it. No function blocks.
class producer {
 public:
  /// Both arguments must outlive the producer.
  producer(const queue_config& to, monitor& watcher);
  ~producer();
  producer(const producer&) = delete;
  producer& operator=(const producer&) = delete;

  /// Unless this fails, `poll` reports the outcome of `number` once.
  result<void> publish(std::uint64_t number, const std::string& body, const std::string& names,
                       const event_broker::headers& with);
  event_broker::incoming poll();
  /// The publishes that have not been sent fail.
  void drop_unsent();

 private:
  using incoming = event_broker::incoming;
  using partitions = std::set<std::int32_t>;

  result<void> start();
  void retire();
  /// Null if the first waiting record cannot be sent now. Otherwise `send` must follow.
  const publish_backlog::record* admit_next();
  result<void> send(const publish_backlog::record& r);

  void read_events(incoming& into);
  void read_confirmations(rd_kafka_event_t* event, incoming& into, partitions& confirmed);
  void read_failures(rd_kafka_event_t* event, incoming& into);
  void read_error(rd_kafka_event_t* event, incoming& into);
  void update_health(const partitions& confirmed);
  /// Ends an interruption when the handle has reported all its records.
  void recover(incoming& into);

  bool may_be_stored(const rd_kafka_message_t& report) const;
  std::string fatal_reason() const;
  error failure(rd_kafka_resp_err_t code, bool is_uncertain);

  const queue_config& config_;
  monitor& monitor_;
  const std::chrono::milliseconds delivery_timeout_;
  publish_backlog backlog_;
  handle client_;  ///< null: the next publish makes one
  std::shared_ptr<epoch_fence> fence_;  ///< that of `client_`
  owned<rd_kafka_topic_t> topic_;
  owned<rd_kafka_queue_t> events_;
  bool failed_ = false;  ///< the handle has had a fatal error
  bool has_checked_log_ = false;
  clock::time_point next_start_{};
  error last_failure_{errc::unreachable};  ///< of a handle; the answer until `next_start_`
};

}  // namespace coppice::detail::kafka
