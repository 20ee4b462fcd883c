// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/producer_private.hpp>

#include <coppice/runtime/engines/kafka/errors_private.hpp>

#include <array>
#include <utility>
#include <vector>

namespace coppice::detail::kafka {

namespace {

/// The least time between two handles, in case each fails at once.
constexpr std::chrono::seconds restart_interval{1};

/// The arguments of `rd_kafka_produceva`.
class record_fields {
 public:
  auto& add(rd_kafka_vtype_t type) {
    fields_[size_].vtype = type;
    return fields_[size_++].u;
  }
  void add_bytes(rd_kafka_vtype_t type, const std::string& bytes) {
    add(type).mem = {const_cast<char*>(bytes.data()), bytes.size()};  // librdkafka copies them
  }
  void add_header(const char* name, const std::string& value) {
    if (value.empty()) return;
    if (!headers_) headers_.reset(add(RD_KAFKA_VTYPE_HEADERS).headers = rd_kafka_headers_new(3));
    rd_kafka_header_add(headers_.get(), name, -1, value.data(), static_cast<ssize_t>(value.size()));
  }
  /// librdkafka takes over the headers only if it accepts the record.
  owned<rd_kafka_error_t> produce(rd_kafka_t* client) {
    owned<rd_kafka_error_t> refusal{rd_kafka_produceva(client, fields_.data(), size_)};
    if (!refusal) static_cast<void>(headers_.release());
    return refusal;
  }

 private:
  std::array<rd_kafka_vu_t, 8> fields_;
  std::size_t size_ = 0;
  /// Not `RD_KAFKA_VTYPE_HEADER`: before 2.12, librdkafka frees those twice if it refuses the
  /// record.
  owned<rd_kafka_headers_t> headers_;
};

}  // namespace

producer::producer(const queue_config& to, monitor& watcher)
    : config_(to), monitor_(watcher), delivery_timeout_(delivery_timeout(to)) {
  // Getting a producer id takes a moment. A failure matters only to a node that publishes.
  if (const auto started = start(); !started) last_failure_ = started.error();
}

producer::~producer() { retire(); }

result<void> producer::start() {
  if (clock::now() < next_start_) return last_failure_;
  next_start_ = clock::now() + restart_interval;
  fence_ = std::make_shared<epoch_fence>(monitor_.changes());
  auto made = connect(config_, RD_KAFKA_PRODUCER,
                      [fence = fence_](rd_kafka_conf_t* conf) { fence->install(conf); });
  if (!made) return last_failure_ = error{errc::unreachable, made.error().why()->what};
  client_ = std::move(*made);
  monitor_.measure_with(client_);
  events_.reset(rd_kafka_queue_get_main(client_.get()));
  monitor_.changes().watch(events_.get());
  topic_.reset(rd_kafka_topic_new(client_.get(), config_.topic.c_str(), nullptr));
  if (topic_) return {};
  retire();
  return last_failure_ =
             error{errc::unreachable, describe(RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION, {}, config_)};
}

void producer::retire() {
  topic_.reset();
  events_.reset();
  failed_ = false;
  if (client_) monitor_.dispose(std::exchange(client_, nullptr));
}

// ---- sending ------------------------------------------------------------------------------------

result<void> producer::publish(std::uint64_t number, const std::string& body,
                               const std::string& names, const event_broker::headers& with) {
  const bool is_first = !backlog_.has_waiting();
  if (!client_ && is_first)
    if (auto started = start(); !started) return started;
  backlog_.add({number, body, names, with, clock::now() + delivery_timeout_});
  if (const auto* const admitted = is_first ? admit_next() : nullptr) return send(*admitted);
  return {};
}

const publish_backlog::record* producer::admit_next() {
  const auto* const next = client_ && !failed_ ? backlog_.next(clock::now()) : nullptr;
  return next && fence_->admit(next->number) ? next : nullptr;
}

result<void> producer::send(const publish_backlog::record& r) {
  const std::uint64_t number = r.number;
  record_fields record;
  record.add(RD_KAFKA_VTYPE_RKT).rkt = topic_.get();
  record.add(RD_KAFKA_VTYPE_MSGFLAGS).i = RD_KAFKA_MSG_F_COPY;
  record.add(RD_KAFKA_VTYPE_OPAQUE).ptr = reinterpret_cast<void*>(number);
  record.add(RD_KAFKA_VTYPE_TIMESTAMP).i64 = r.with.enqueued_ms;  // 0 selects the current time
  record.add_bytes(RD_KAFKA_VTYPE_VALUE, r.body);
  if (r.with.key) record.add_bytes(RD_KAFKA_VTYPE_KEY, *r.with.key);
  record.add_header(names_header, r.names);
  record.add_header(event_header, r.with.event);
  record.add_header(trace_header, r.with.traceparent);
  record.add_header(deferral_header, r.with.deferral);
  const auto refused = record.produce(client_.get());
  backlog_.mark_sent();
  if (!refused) return {};
  fence_->withdraw();
  backlog_.fail(number, false);
  return failure(rd_kafka_error_code(refused.get()), false);
}

void producer::drop_unsent() {
  backlog_.expire_all();
  if (backlog_.has_in_flight())
    rd_kafka_purge(client_.get(), RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_NON_BLOCKING);
}

event_broker::incoming producer::poll() {
  incoming all;
  if (client_) {
    read_events(all);
    recover(all);
  }
  for (const std::uint64_t number : backlog_.take_expired(clock::now()))
    all.failed.push_back(
        {number, {errc::unreachable, "the record was dropped before Kafka had accepted it"}});
  // After a failure the records wait for the next attempt, until they expire.
  if (!client_ && backlog_.has_waiting() && !start()) return all;
  while (const auto* const admitted = admit_next()) {
    const std::uint64_t number = admitted->number;
    if (const auto sent = send(*admitted); !sent) all.failed.push_back({number, sent.error()});
  }
  return all;
}

void producer::recover(incoming& into) {
  const epoch_fence::state state = fence_->current();
  const bool is_finished = failed_ || state == epoch_fence::state::closed;
  // A new handle could overtake the old one's records, so it waits for their reports.
  if (backlog_.has_in_flight()) {
    // One purge can miss a batch that is on its way back to the partition's queue.
    if (is_finished)
      rd_kafka_purge(client_.get(), RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT |
                                        RD_KAFKA_PURGE_F_NON_BLOCKING);
    return;
  }
  for (const std::uint64_t number : backlog_.resume())
    into.failed.push_back(
        {number,
         {errc::unreachable,
          "Kafka has refused the record's batch, and may have stored a later "
          "record with the same key; sending it again would change their order"}});
  if (!is_finished) return fence_->reopen();
  if (failed_) return retire();
  retire();
  // This handle had a producer id, so the next one need not wait for `restart_interval`.
  next_start_ = {};
  if (const auto started = start(); !started) last_failure_ = started.error();
  if (into.warning.empty())
    into.warning =
        "the Kafka producer is replaced, because librdkafka would have sent records again under a "
        "new epoch; enqueues that Kafka may have stored fail with `timeout`";
}

// ---- reports ------------------------------------------------------------------------------------

void producer::read_events(incoming& into) {
  partitions confirmed;
  while (const owned<rd_kafka_event_t> event{rd_kafka_queue_poll(events_.get(), 0)}) {
    if (failed_ || fence_->current() != epoch_fence::state::open) backlog_.interrupt();
    if (rd_kafka_event_type(event.get()) != RD_KAFKA_EVENT_DR) read_error(event.get(), into);
    else if (rd_kafka_event_error(event.get())) read_failures(event.get(), into);
    else read_confirmations(event.get(), into, confirmed);
  }
  update_health(confirmed);
  if (!confirmed.empty() && !std::exchange(has_checked_log_, true) && !fence_->has_seen_epoch())
    into.warning = std::string{"librdkafka "} + rd_kafka_version_str() +
                   " does not log the producer's epoch as expected, so Kafka can store one enqueue "
                   "twice; use a release from 2.0 to 2.15";
}

void producer::read_confirmations(rd_kafka_event_t* event, incoming& into, partitions& confirmed) {
  while (const rd_kafka_message_t* const report = rd_kafka_event_message_next(event)) {
    const auto number = reinterpret_cast<std::uint64_t>(report->_private);
    // Without a broker, librdkafka has only inferred the success from that of a later batch. But a
    // leader that does not know the producer accepts any sequence number, even after a gap.
    if (rd_kafka_message_broker_id(report) < 0) {
      backlog_.fail(number, true);
      into.failed.push_back(
          {number, {errc::timeout, "Kafka has acknowledged a later record, but not this one"}});
      continue;
    }
    backlog_.confirm(number);
    into.kept.push_back(number);
    confirmed.insert(report->partition);
  }
}

/// One event holds the records of one batch, or those that have left a queue together.
void producer::read_failures(rd_kafka_event_t* event, incoming& into) {
  // Newer libraries give the other records of an invalid batch a code of their own.
  const rd_kafka_resp_err_t code = rd_kafka_event_error(event);
  publish_backlog::numbers numbers;
  std::vector<bool> uncertain;
  while (const rd_kafka_message_t* const report = rd_kafka_event_message_next(event)) {
    numbers.push_back(reinterpret_cast<std::uint64_t>(report->_private));
    uncertain.push_back(may_be_stored(*report));
  }
  if (is_record_error(code)) backlog_.limit_after(numbers, is_size_error(code), clock::now());
  const bool blames_batch = is_record_error(code) && numbers.size() > 1;
  if (blames_batch)
    into.warning = "Kafka has refused a batch, whose records are sent again in smaller ones: " +
                   describe(code, {}, config_);
  const bool is_purge = code == RD_KAFKA_RESP_ERR__PURGE_QUEUE;
  const bool sends_again =
      blames_batch || (is_purge && !failed_ && fence_->current() == epoch_fence::state::closed);
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    if (sends_again && !uncertain[i]) {
      backlog_.take_back(numbers[i]);
      continue;
    }
    backlog_.fail(numbers[i], uncertain[i]);
    // Callers get `timeout` for every record that has expired or was dropped inside librdkafka.
    const bool is_uncertain = uncertain[i] || is_purge || code == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT;
    into.failed.push_back({numbers[i], failure(code, is_uncertain)});
  }
}

bool producer::may_be_stored(const rd_kafka_message_t& report) const {
  return rd_kafka_message_status(&report) != RD_KAFKA_MSG_STATUS_NOT_PERSISTED ||
         fence_->may_hide_append(report.partition,
                                 reinterpret_cast<std::uint64_t>(report._private));
}

void producer::read_error(rd_kafka_event_t* event, incoming& into) {
  const rd_kafka_resp_err_t code = rd_kafka_event_error(event);
  if (code == RD_KAFKA_RESP_ERR__AUTHENTICATION) reload_password(client_.get(), config_);
  if (!code || !rd_kafka_event_error_is_fatal(event)) return;  // librdkafka recovers by itself
  failed_ = true;
  last_failure_ = error{errc::unreachable, fatal_reason()};
  if (backlog_.has_in_flight())
    into.warning = "the Kafka producer has failed and is replaced: " + fatal_reason();
}

void producer::update_health(const partitions& confirmed) {
  // Taken after the reports and applied before them, so that no refusal outlasts its successful
  // retry.
  const partitions lacking = fence_->take_lacking_replicas();
  if (lacking.empty() && confirmed.empty()) return;
  monitor_.update([&](health& h) {
    for (const std::int32_t partition : lacking)
      h.replicas_lacking(clock::now(), partition, describe_lack_of_replicas(partition, config_));
    for (const std::int32_t partition : confirmed) h.replicas_sufficient(partition);
    if (!confirmed.empty()) h.publish_confirmed();
  });
}

/// Empty if there was no fatal error.
std::string producer::fatal_reason() const {
  std::array<char, 512> detail{};
  const auto code = rd_kafka_fatal_error(client_.get(), detail.data(), detail.size());
  return code ? describe(code, detail.data(), config_) : "";
}

error producer::failure(rd_kafka_resp_err_t code, bool is_uncertain) {
  if (is_record_error(code))
    return {is_uncertain ? errc::timeout : errc::invalid, describe(code, {}, config_)};
  const errc outcome = is_uncertain ? errc::timeout : errc::unreachable;
  std::string reason = fatal_reason();
  if (reason.empty() && code == RD_KAFKA_RESP_ERR__PURGE_QUEUE)
    return {outcome, "the record was dropped before Kafka had acknowledged it"};
  if (reason.empty()) reason = describe(code, {}, config_);
  monitor_.update([&](health& h) { h.publish_failed(clock::now(), reason); });
  return {outcome, std::move(reason)};
}

}  // namespace coppice::detail::kafka
