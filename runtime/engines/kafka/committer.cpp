// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/committer_private.hpp>

#include <coppice/runtime/engines/kafka/errors_private.hpp>
#include <coppice/runtime/engines/kafka/offsets_private.hpp>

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
  advance();
  while (!uncommitted_.empty() && clock::now() < deadline && receive(flush_poll_ms)) send();
}

std::string committer::take_trouble() { return std::exchange(trouble_, {}); }

/// A commit that waits behind the member's JoinGroup request has an outdated generation. librdkafka
/// does not tell when it joins, but any other request to the coordinator then waits as well.
bool committer::may_be_joining() {
  constexpr int probe_timeout_ms = 100;
  constexpr std::chrono::seconds max_hold{20};  // for a coordinator that is always slow
  if (!loses_partitions_by_commits(config_, rd_kafka_version())) return false;
  const auto since = std::exchange(held_since_, std::nullopt).value_or(clock::now());
  partition_list any{config_.topic};
  any.add(uncommitted_.begin()->first);
  const auto is_answered = [&] {
    return rd_kafka_committed(consumer_, any.get(), probe_timeout_ms) !=
           RD_KAFKA_RESP_ERR__TIMED_OUT;
  };
  // The first probe wakes librdkafka, which may send a heartbeat. Its reply, which may start the
  // join, has arrived by the end of the second.
  int probes = 3;
  while (probes > 0 && is_answered()) --probes;
  if (probes == 0 || clock::now() - since >= max_hold) return false;
  held_since_ = since;
  next_attempt_ = clock::now() + commit_backoff;
  return true;
}

void committer::send() {
  if (in_flight_ || uncommitted_.empty() || clock::now() < next_attempt_ || may_be_joining())
    return;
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
  if (code) next_attempt_ = clock::now() + commit_backoff;
  if (is_membership_error(code)) return false;
  if (code) trouble_ = "cannot commit offsets: " + describe(code, {}, config_);
  return true;
}

}  // namespace coppice::detail::kafka
