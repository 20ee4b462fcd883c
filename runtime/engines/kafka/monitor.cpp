// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/monitor_private.hpp>

#include <coppice/runtime/engines/kafka/errors_private.hpp>
#include <coppice/runtime/engines/kafka/offsets_private.hpp>

#include <algorithm>
#include <span>
#include <utility>

namespace coppice::detail::kafka {

namespace {

using std::chrono::milliseconds;

constexpr milliseconds probe_interval{2'000}, retry_interval{250};
/// Short enough for `stop`. A lookup that has failed gets longer, because consuming depends on it.
constexpr milliseconds call_timeout{1'500}, long_call_timeout{5'000};
/// An older measurement is not reported.
constexpr milliseconds lag_lifetime{10'000};
/// Limits the rate of the requests that `wake_fetchers` causes.
constexpr milliseconds wake_interval{20};

int as_timeout(milliseconds time) { return static_cast<int>(time.count()); }

/// The error of the call, or else the first error of a partition.
rd_kafka_resp_err_t first_error(rd_kafka_resp_err_t of_call, const partition_list& list) {
  if (of_call) return of_call;
  for (const rd_kafka_topic_partition_t& entry : entries(list.get()))
    if (entry.err) return entry.err;
  return RD_KAFKA_RESP_ERR_NO_ERROR;
}

}  // namespace

monitor::monitor(queue_config to, handle consumer, store::availability_listener listener)
    : config_(std::move(to)), consumer_(std::move(consumer)), listener_(std::move(listener)) {}

void monitor::run() {
  owned<rd_kafka_topic_t> topic{
      rd_kafka_topic_new(consumer_.get(), config_.topic.c_str(), nullptr)};
  clock::time_point next_probe{};
  std::unique_lock lock{mutex_};
  while (!stopping_) {
    has_work_ = false;
    const bool wakes = std::exchange(wakes_fetchers_, false);
    std::vector<handle> retired = std::exchange(retired_, {});
    lock.unlock();
    retired.clear();
    serve_lookup();
    if (wakes && !is_stopping()) read_log_offsets(consumer_, RD_KAFKA_OFFSET_END);
    if (clock::now() >= next_probe && !is_stopping()) {
      const bool usable = probe(topic.get());
      if (usable) measure_lag();
      next_probe = clock::now() + (usable ? probe_interval : retry_interval);
    }
    lock.lock();
    if (wakes) changed_.wait_for(lock, wake_interval, [this] { return stopping_; });
    const auto until = lookup_.empty() ? next_probe : clock::now() + retry_interval;
    changed_.wait_until(lock, until, [this] { return stopping_ || has_work_; });
  }
  std::vector<handle> retired = std::exchange(retired_, {});
  lock.unlock();
  topic.reset();
  retired.clear();
  consumer_.reset();
  lock.lock();
  finished_ = true;
  changed_.notify_all();
}

bool monitor::stop(clock::time_point deadline) {
  changes_.cancel();
  std::unique_lock lock{mutex_};
  stopping_ = true;
  listener_ = nullptr;
  changed_.notify_all();
  return changed_.wait_until(lock, deadline, [this] { return finished_; });
}

bool monitor::is_stopping() const {
  const std::lock_guard lock{mutex_};
  return stopping_;
}

// ---- health -------------------------------------------------------------------------------------

void monitor::update(const std::function<void(health&)>& change) {
  std::unique_lock lock{mutex_};
  const bool had_outage = !health_.outage().empty();
  change(health_);
  const auto problem = health_.problem(clock::now());
  if (listener_ && problem && std::exchange(reported_, problem) != problem)
    listener_(problem->empty() ? store::availability::available : store::availability::unreachable,
              *problem);
  const bool has_outage = !health_.outage().empty();
  lock.unlock();
  if (has_outage != had_outage) changes_.signal();
}

std::optional<error> monitor::outage() const {
  const std::lock_guard lock{mutex_};
  if (health_.outage().empty()) return std::nullopt;
  return error{errc::unreachable, health_.outage()};
}

void monitor::read_errors() {
  const owned<rd_kafka_queue_t> queue{rd_kafka_queue_get_main(consumer_.get())};
  while (const owned<rd_kafka_event_t> event{rd_kafka_queue_poll(queue.get(), 0)}) {
    rd_kafka_resp_err_t code = rd_kafka_event_error(event.get());
    if (!code || code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) continue;
    const std::string_view detail = rd_kafka_event_error_string(event.get());
    // With TLS 1.3, a broker refuses a client certificate after the handshake.
    if (detail.find("SSL alert") != std::string_view::npos) code = RD_KAFKA_RESP_ERR__SSL;
    if (code == RD_KAFKA_RESP_ERR__AUTHENTICATION) reload_password(consumer_.get(), config_);
    const std::string reason = describe(code, detail, config_);
    update([&](health& h) { h.connection_failed(reason, is_access_error(code)); });
  }
}

bool monitor::probe(rd_kafka_topic_t* topic) {
  const rd_kafka_metadata_t* answer = nullptr;
  rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION;  // librdkafka refuses the name
  if (topic) code = rd_kafka_metadata(consumer_.get(), 0, topic, &answer, as_timeout(call_timeout));
  const owned<const rd_kafka_metadata_t> metadata{answer};
  read_errors();
  if (code) {
    const bool silent = code == RD_KAFKA_RESP_ERR__TIMED_OUT;
    update([&](health& h) { h.unanswered(clock::now(), silent, describe(code, {}, config_)); });
    return false;
  }
  code = metadata->topic_cnt == 1 ? metadata->topics->err : RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
  partitions_.clear();
  int leaderless = 0;
  std::span<const rd_kafka_metadata_partition> all;
  if (!code)
    all = {metadata->topics->partitions, static_cast<std::size_t>(metadata->topics->partition_cnt)};
  for (const rd_kafka_metadata_partition& partition : all) {
    if (partition.leader >= 0) partitions_.push_back(partition.id);
    else ++leaderless;
  }
  update([&](health& h) {
    h.answered(code ? describe(code, {}, config_) : "");
    for (const rd_kafka_metadata_partition& partition : all)
      h.replicas_probed(clock::now(), partition.id, partition.isr_cnt, partition.replica_cnt);
    h.leaderless(clock::now(),
                 leaderless == 0
                     ? ""
                     : "the Kafka topic '" + config_.topic + "' has no leader for " +
                           std::to_string(leaderless) +
                           " of its partitions, which the lag omits; start their brokers");
  });
  return !partitions_.empty();
}

// ---- offsets ------------------------------------------------------------------------------------

result<group_offsets> monitor::read_committed(const std::vector<std::int32_t>& partitions,
                                              milliseconds timeout) const {
  partition_list list{config_.topic};
  for (const std::int32_t partition : partitions) list.add(partition);
  if (const auto code =
          first_error(rd_kafka_committed(consumer_.get(), list.get(), as_timeout(timeout)), list))
    return error{errc::unreachable,
                 "cannot read the committed offsets: " + describe(code, {}, config_)};
  group_offsets found;
  for (const rd_kafka_topic_partition_t& entry : entries(list.get()))
    found[entry.partition] = read_group_offset(
        entry.offset, {static_cast<const char*>(entry.metadata), entry.metadata_size},
        config_.generation);
  return found;
}

monitor::offsets monitor::read_log_offsets(const handle& client, std::int64_t which) const {
  partition_list list{config_.topic};
  // As timestamps, the two logical offsets select the ends of the log. That takes one request for
  // each leader, whereas rd_kafka_query_watermark_offsets takes two for each partition.
  for (const std::int32_t partition : partitions_) list.add(partition, which);
  rd_kafka_offsets_for_times(client.get(), list.get(), as_timeout(call_timeout));
  offsets found;
  for (const rd_kafka_topic_partition_t& entry : entries(list.get()))
    if (!entry.err && entry.offset >= 0) found[entry.partition] = entry.offset;
  return found;
}

void monitor::measure_lag() {
  // The commits are read first, so that none is beyond its partition's end.
  auto committed = read_committed(partitions_, call_timeout);
  if (!committed || is_stopping()) return;
  const offsets starts = read_log_offsets(consumer_, RD_KAFKA_OFFSET_BEGINNING);
  std::unique_lock lock{mutex_};
  if (starts.empty() || stopping_) return;
  handle client = producer_ ? producer_ : consumer_;
  lock.unlock();
  offsets ends = read_log_offsets(client, RD_KAFKA_OFFSET_END);
  client.reset();
  std::erase_if(ends, [&starts](const auto& end) { return !starts.contains(end.first); });
  if (ends.empty()) return;
  // The consumer's ends are the last stable offsets. They matter only as the cause of a stall.
  const bool has_stall = stalled_for(true) > milliseconds{} && !is_stopping();
  const offsets stable = has_stall ? read_log_offsets(consumer_, RD_KAFKA_OFFSET_END) : offsets{};
  lock.lock();
  lag_ = 0;
  lag_expires_ = clock::now() + lag_lifetime;
  for (const auto& [partition, end] : ends) {
    log_starts_[partition] = starts.at(partition);
    const std::optional<std::int64_t> next = (*committed)[partition].next;
    stall_tracker::measurement found{next, partition_lag(starts.at(partition), end, next), end};
    if (stable.contains(partition)) found.stable_end = stable.at(partition);
    stalls_.on_measured(partition, found, clock::now());
    lag_ += found.lag;
  }
}

void monitor::measure_with(handle producer) {
  const std::lock_guard lock{mutex_};
  producer_ = std::move(producer);
}

milliseconds monitor::stalled_for(bool with_unread) const {
  const std::lock_guard lock{mutex_};
  return clock::now() < lag_expires_ ? stalls_.longest(with_unread) : milliseconds{};
}

std::string monitor::stall_cause(bool with_unread) const {
  const std::lock_guard lock{mutex_};
  return stalls_.cause(with_unread);
}

std::optional<std::uint64_t> monitor::lag() const {
  const std::lock_guard lock{mutex_};
  return clock::now() < lag_expires_ ? std::optional{lag_} : std::nullopt;
}

std::int64_t monitor::log_start(std::int32_t partition) const {
  const std::lock_guard lock{mutex_};
  const auto found = log_starts_.find(partition);
  return found == log_starts_.end() ? 0 : found->second;
}

// ---- requests -----------------------------------------------------------------------------------

void monitor::look_up(std::vector<std::int32_t> partitions) {
  const std::lock_guard lock{mutex_};
  lookup_ = std::move(partitions);
  ++lookup_number_;
  lookup_has_failed_ = false;
  lookup_outcome_.reset();
  has_work_ = true;
  changed_.notify_all();
}

void monitor::serve_lookup() {
  std::unique_lock lock{mutex_};
  if (lookup_.empty()) return;
  const std::vector<std::int32_t> partitions = lookup_;
  const std::uint64_t number = lookup_number_;
  const milliseconds timeout = lookup_has_failed_ ? long_call_timeout : call_timeout;
  lock.unlock();
  auto outcome = read_committed(partitions, timeout);
  lock.lock();
  if (number != lookup_number_) return;
  if (outcome) lookup_.clear();
  else lookup_has_failed_ = true;
  lookup_outcome_ = std::move(outcome);
  lock.unlock();
  changes_.signal();
}

std::optional<result<group_offsets>> monitor::take_lookup() {
  const std::lock_guard lock{mutex_};
  return std::exchange(lookup_outcome_, std::nullopt);
}

void monitor::wake_fetchers() {
  const std::lock_guard lock{mutex_};
  has_work_ = wakes_fetchers_ = true;
  changed_.notify_all();
}

void monitor::dispose(handle retired) {
  const std::lock_guard lock{mutex_};
  producer_.reset();
  retired_.push_back(std::move(retired));
  has_work_ = true;
  changed_.notify_all();
}

}  // namespace coppice::detail::kafka
