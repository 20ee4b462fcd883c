// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/committer_private.hpp>

#include <coppice/runtime/engines/kafka/errors_private.hpp>
#include <coppice/runtime/engines/kafka/offsets_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail::kafka {

namespace {

constexpr std::chrono::milliseconds commit_backoff{250};
constexpr int flush_poll_ms = 20;

bool is_membership_error(rd_kafka_resp_err_t code) {
  return code == RD_KAFKA_RESP_ERR_REBALANCE_IN_PROGRESS ||
         code == RD_KAFKA_RESP_ERR_ILLEGAL_GENERATION ||
         code == RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID;
}

}  // namespace

committer::committer(rd_kafka_t* consumer, const queue_config& to, notifier& replies)
    : consumer_(consumer),
      config_(to),
      metadata_(commit_metadata(to.generation)),
      replies_(rd_kafka_queue_new(consumer)) {
  replies.watch(replies_.get());
}

void committer::advance() {
  if (in_flight_) receive(0);
  send();
}

void committer::flush(clock::time_point deadline) {
  if (in_flight_) receive(0);
  resume();
  send();
  while (!uncommitted_.empty() && clock::now() < deadline && receive(flush_poll_ms)) send();
}

std::string committer::take_trouble() { return std::exchange(trouble_, {}); }

void committer::send() {
  if (in_flight_ || uncommitted_.empty() || clock::now() < next_attempt_) return;
  partition_list list{config_.topic};
  for (const auto& [partition, offset] : uncommitted_) list.add(partition, offset, metadata_);
  in_flight_ = !rd_kafka_commit_queue(consumer_, list.get(), replies_.get(), nullptr, nullptr);
}

bool committer::receive(int timeout_ms) {
  const owned<rd_kafka_event_t> reply{rd_kafka_queue_poll(replies_.get(), timeout_ms)};
  if (!reply) return true;
  in_flight_ = false;
  const rd_kafka_resp_err_t of_request = rd_kafka_event_error(reply.get());
  rd_kafka_resp_err_t code = of_request;
  for (const auto& entry : entries(rd_kafka_event_topic_partition_list(reply.get()))) {
    if (entry.err) code = entry.err;
    const auto at = uncommitted_.find(entry.partition);
    if (!of_request && !entry.err && at != uncommitted_.end() && at->second == entry.offset)
      uncommitted_.erase(at);
  }
  if (code) next_attempt_ = std::max(next_attempt_, clock::now() + commit_backoff);
  if (code == RD_KAFKA_RESP_ERR_REBALANCE_IN_PROGRESS && is_cooperative(config_)) hold();
  if (is_membership_error(code)) return false;
  if (code) trouble_ = "cannot commit offsets: " + describe(code, {}, config_);
  return true;
}

}  // namespace coppice::detail::kafka
