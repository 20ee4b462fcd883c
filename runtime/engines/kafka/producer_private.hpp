// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/kafka/client_private.hpp>
#include <coppice/runtime/engines/kafka/monitor_private.hpp>
#include <coppice/runtime/queue/detail/broker.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace coppice::detail::kafka {

/// An idempotent producer that replaces its handle after a fatal error. No function blocks.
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
  result<void> start();
  void retire();
  void read_reports(rd_kafka_event_t* event, event_broker::incoming& into);
  void read_error(rd_kafka_event_t* event, event_broker::incoming& into);
  std::string fatal_reason() const;
  error failure(rd_kafka_resp_err_t code, bool may_be_stored);

  const queue_config& config_;
  monitor& monitor_;
  handle client_;  ///< null: the next publish makes one
  owned<rd_kafka_topic_t> topic_;
  owned<rd_kafka_queue_t> events_;
  std::size_t pending_ = 0;  ///< publishes without a delivery report
  bool failed_ = false;  ///< the handle has had a fatal error
  clock::time_point next_start_{};
  error last_failure_{errc::unreachable};  ///< of a handle; the answer until `next_start_`
};

}  // namespace coppice::detail::kafka
