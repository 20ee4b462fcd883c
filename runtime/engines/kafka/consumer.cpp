// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/consumer_private.hpp>

#include <coppice/runtime/engines/kafka/errors_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail::kafka {

namespace {

constexpr std::chrono::milliseconds final_commit_wait{1'000}, recheck_interval{3'000};
constexpr int close_poll_ms = 10;
/// A member that has had an error and no assignment for this long is unhealthy.
constexpr std::chrono::seconds join_limit{10};

std::optional<std::string> nullable_bytes(const void* data, std::size_t size) {
  if (!data) return std::nullopt;
  return std::string{static_cast<const char*>(data), size};
}

std::string header_value(const rd_kafka_headers_t* headers, const char* name) {
  const void* value = nullptr;
  std::size_t size = 0;
  if (rd_kafka_header_get_last(headers, name, &value, &size) || !value) return {};
  return {static_cast<const char*>(value), size};
}

}  // namespace

consumer::consumer(rd_kafka_t* client, const queue_config& to, monitor& watcher)
    : client_(client),
      config_(to),
      monitor_(watcher),
      cooperative_(is_cooperative(to)),
      events_(rd_kafka_queue_get_consumer(client)),
      committer_(client, to, watcher.changes()) {
  monitor_.changes().watch(events_.get());
}

void consumer::check(rd_kafka_resp_err_t code) {
  if (code) trouble_ = describe(code, {}, config_);
}

void consumer::check(rd_kafka_error_t* failure) {
  if (const owned<rd_kafka_error_t> held{failure})
    trouble_ = describe(rd_kafka_error_code(failure), rd_kafka_error_string(failure), config_);
}

void consumer::set_denied(const std::string& reason) {
  denied_ = !reason.empty();
  monitor_.update([&](health& h) { h.consumer_denied(reason); });
}

/// librdkafka reports neither a denied fetch nor the end of a partition twice, so an idle consumer
/// would never learn that it has its permission again. Pausing a partition resets both.
void consumer::recheck_permission() {
  if (clock::now() < next_recheck_) return;
  next_recheck_ = clock::now() + recheck_interval;
  const auto active = std::find_if(partitions_.begin(), partitions_.end(),
                                   [](const auto& each) { return !each.second.paused; });
  if (active == partitions_.end()) return;
  pause(active->first, true);
  pause(active->first, false);
}

void consumer::subscribe(bool joins) {
  if (std::exchange(subscribed_, joins) == joins) return;
  partition_list topics{config_.topic};
  topics.add(RD_KAFKA_PARTITION_UA);
  check(joins ? rd_kafka_subscribe(client_, topics.get()) : rd_kafka_unsubscribe(client_));
  if (!joins) set_denied({});
  joining_since_ = clock::now();
  last_error_.clear();
}

// ---- records ------------------------------------------------------------------------------------

consumer::fetched consumer::fetch(std::size_t most) {
  fetched all;
  committer_.advance();
  if (assigning_) finish_assignment(all);
  else if (denied_ && !revoking_) recheck_permission();
  // A rebalance invalidates the prefetched records, so its event never waits behind them.
  while (!revoking_ && all.records.size() < most) {
    const owned<rd_kafka_event_t> event{rd_kafka_queue_poll(events_.get(), 0)};
    if (!event) break;
    switch (rd_kafka_event_type(event.get())) {
      case RD_KAFKA_EVENT_FETCH:
        if (const auto* message = rd_kafka_event_message_next(event.get()))
          read_record(*message, all);
        break;
      case RD_KAFKA_EVENT_REBALANCE: read_rebalance(event.get(), all); break;
      case RD_KAFKA_EVENT_ERROR: read_error(event.get(), all); break;
      default: break;
    }
  }
  // librdkafka reports a refusal by the group once, and then retries silently.
  if (subscribed_ && !denied_ && !last_error_.empty() && joining_since_ && all.records.empty() &&
      clock::now() - *joining_since_ >= join_limit)
    set_denied("the consumer cannot join the group '" + config_.group + "': " + last_error_);
  if (denied_ && !all.records.empty()) set_denied({});
  records_since_wake_ += all.records.size();
  if (records_since_wake_ >= prefetch_records / 4 || bytes_since_wake_ >= prefetch_bytes / 4) {
    records_since_wake_ = bytes_since_wake_ = 0;
    monitor_.wake_fetchers();
  }
  all.trouble = trouble_.empty() ? committer_.take_trouble() : std::exchange(trouble_, {});
  return all;
}

void consumer::read_record(const rd_kafka_message_t& message, fetched& into) {
  const auto at = partitions_.find(message.partition);
  if (at == partitions_.end()) return;
  cursor& offsets = at->second.offsets;
  if (repeats_seek(message.partition, offsets, message.offset)) return;
  check_for_loss(message.partition, offsets, message.offset, into);
  const std::int64_t timestamp = rd_kafka_message_timestamp(&message, nullptr);
  if (!offsets.accept(message.offset, timestamp)) return;
  bytes_since_wake_ += message.len;
  partitioned_broker::record& record = into.records.emplace_back();
  record.partition = message.partition;
  record.offset = message.offset;
  record.value = nullable_bytes(message.payload, message.len);
  record.with.key = nullable_bytes(message.key, message.key_len);
  record.with.enqueued_ms = std::max<std::int64_t>(timestamp, 0);
  if (rd_kafka_headers_t* headers = nullptr; !rd_kafka_message_headers(&message, &headers)) {
    record.names = header_value(headers, names_header);
    record.with.event = header_value(headers, event_header);
    record.with.traceparent = header_value(headers, trace_header);
    record.with.deferral = header_value(headers, deferral_header);
  }
}

void consumer::check_for_loss(std::int32_t partition, const cursor& at, std::int64_t offset,
                              fetched& into) {
  const auto from = at.gap_before(offset);
  if (!from && at.has_position()) return;
  // The start of the log comes with each fetch response, but is negative in a failed one.
  std::int64_t start = -1, end = -1;
  rd_kafka_get_watermark_offsets(client_, config_.topic.c_str(), partition, &start, &end);
  if (start < 0) start = monitor_.log_start(partition);
  if (!from && start > 0) into.log_starts.push_back({partition, std::min(start, offset)});
  if (from && start > *from) into.losses.push_back({partition, *from, std::min(start, offset)});
}

void consumer::read_error(rd_kafka_event_t* event, fetched& into) {
  const rd_kafka_resp_err_t code = rd_kafka_event_error(event);
  if (code != RD_KAFKA_RESP_ERR__PARTITION_EOF) {
    trouble_ = describe(code, rd_kafka_event_error_string(event), config_);
    if (subscribed_ && (is_access_error(code) || rd_kafka_event_error_is_fatal(event)))
      set_denied(trouble_);
    last_error_ = trouble_;
    return;
  }
  // If retention has emptied the partition, no record reveals the loss.
  const owned<rd_kafka_topic_partition_t> end{rd_kafka_event_topic_partition(event)};
  const auto at = end ? partitions_.find(end->partition) : partitions_.end();
  if (at == partitions_.end() || repeats_seek(end->partition, at->second.offsets, end->offset))
    return;
  check_for_loss(end->partition, at->second.offsets, end->offset, into);
  at->second.offsets.reached_end(end->offset);
  into.ends.push_back({end->partition, end->offset});
  if (denied_) set_denied({});
}

void consumer::pause(std::int32_t partition, bool paused) {
  // Before librdkafka 2.4, resuming a partition that is not paused repeats records.
  const auto at = partitions_.find(partition);
  if (at == partitions_.end() || std::exchange(at->second.paused, paused) == paused) return;
  partition_list list{config_.topic};
  list.add(partition);
  check(paused ? rd_kafka_pause_partitions(client_, list.get())
               : rd_kafka_resume_partitions(client_, list.get()));
  // Pausing discards the partition's prefetched records, which makes room for the others.
  monitor_.wake_fetchers();
}

void consumer::seek(const partitioned_broker::position& to) {
  const auto at = partitions_.find(to.partition);
  if (at == partitions_.end()) return;
  at->second.offsets.seek(to.offset);
  send_seek(to.partition, to.offset);
}

/// Does not wait. librdkafka discards the partition's prefetched records at once.
void consumer::send_seek(std::int32_t partition, std::int64_t offset) {
  partition_list list{config_.topic};
  list.add(partition, offset);
  check(rd_kafka_seek_partitions(client_, list.get(), 0));
  monitor_.wake_fetchers();
}

bool consumer::repeats_seek(std::int32_t partition, cursor& at, std::int64_t offset) {
  const auto target = at.repeat_seek(offset);
  if (target) send_seek(partition, *target);
  return target.has_value();
}

void consumer::commit(const std::vector<partitioned_broker::position>& offsets) {
  for (const auto& [partition, offset] : offsets)
    if (partitions_.contains(partition) && !lost_) committer_.set(partition, offset);
  committer_.advance();
}

// ---- rebalances ---------------------------------------------------------------------------------

void consumer::read_rebalance(rd_kafka_event_t* event, fetched& into) {
  std::vector<std::int32_t> named;
  for (const auto& entry : entries(rd_kafka_event_topic_partition_list(event)))
    named.push_back(entry.partition);
  if (std::exchange(assigning_, false)) monitor_.look_up({});
  if (rd_kafka_event_error(event) == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS) {
    if (named.empty()) return assign(partition_list{config_.topic});
    assigning_ = true;
    return monitor_.look_up(std::move(named));
  }
  std::vector<std::int32_t>& revoked = revoking_.emplace();
  for (const auto& [partition, state] : partitions_)
    if (!cooperative_ || std::count(named.begin(), named.end(), partition) > 0)
      revoked.push_back(partition);
  if (revoked.empty()) return unassign();
  into.revoked = revoked;
  into.lost = lost_ = rd_kafka_assignment_lost(client_) != 0;
  if (lost_)
    for (const std::int32_t partition : revoked) committer_.drop(partition);
}

void consumer::finish_assignment(fetched& into) {
  const auto committed = monitor_.take_lookup();
  if (!committed) return;
  if (!*committed) {
    last_error_ = trouble_ = committed->error().why()->what;
    return;
  }
  partition_list list{config_.topic};
  for (const auto& [partition, found] : **committed) {
    const std::optional<std::int64_t> offset = found.next;
    if (offset && found.is_foreign) committer_.set(partition, *offset);
    list.add(partition, offset.value_or(RD_KAFKA_OFFSET_BEGINNING));
    partitions_.insert_or_assign(partition, owned_partition{cursor{offset}});
    into.assigned.push_back({partition, offset.value_or(0)});
  }
  assign(list);
}

void consumer::assign(const partition_list& partitions) {
  joining_since_.reset();
  last_error_.clear();
  if (denied_) set_denied({});
  assigning_ = false;
  if (cooperative_) check(rd_kafka_incremental_assign(client_, partitions.get()));
  else check(rd_kafka_assign(client_, partitions.get()));
}

void consumer::finish_revocation() {
  if (!revoking_) return;
  committer_.flush(clock::now() + final_commit_wait);
  unassign();
  monitor_.changes().signal();  // an event that was queued meanwhile has caused no signal
}

void consumer::unassign() {
  partition_list all{config_.topic}, paused{config_.topic};
  for (const std::int32_t partition : *revoking_) {
    all.add(partition);
    if (partitions_.at(partition).paused) paused.add(partition);
    partitions_.erase(partition);
    committer_.drop(partition);
  }
  revoking_.reset();
  if (!joining_since_) joining_since_ = clock::now();
  lost_ = false;
  // librdkafka would remember the pause when the partition is assigned again.
  if (!paused.empty()) check(rd_kafka_resume_partitions(client_, paused.get()));
  if (cooperative_) check(rd_kafka_incremental_unassign(client_, all.get()));
  else check(rd_kafka_assign(client_, nullptr));
}

void consumer::close(clock::time_point deadline) {
  committer_.flush(std::min(deadline, clock::now() + final_commit_wait));
  if (revoking_) unassign();
  if (assigning_) assign(partition_list{config_.topic});
  monitor_.look_up({});
  const owned<rd_kafka_queue_t> closing{rd_kafka_queue_new(client_)};
  if (const owned<rd_kafka_error_t> failure{rd_kafka_consumer_close_queue(client_, closing.get())})
    return;
  while (!rd_kafka_consumer_closed(client_) && clock::now() < deadline) {
    const owned<rd_kafka_event_t> event{rd_kafka_queue_poll(closing.get(), close_poll_ms)};
    // While the consumer closes, this answers any rebalance under both protocols.
    if (rd_kafka_event_type(event.get()) == RD_KAFKA_EVENT_REBALANCE)
      check(rd_kafka_assign(client_, nullptr));
  }
}

}  // namespace coppice::detail::kafka
