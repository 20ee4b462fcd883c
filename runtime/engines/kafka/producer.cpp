// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/producer_private.hpp>

#include <coppice/runtime/engines/kafka/errors_private.hpp>

#include <array>
#include <utility>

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

producer::producer(const queue_config& to, monitor& watcher) : config_(to), monitor_(watcher) {
  // Getting a producer id takes a moment. A failure matters only to a node that publishes.
  if (const auto started = start(); !started) last_failure_ = started.error();
}

producer::~producer() { retire(); }

result<void> producer::start() {
  if (clock::now() < next_start_) return last_failure_;
  next_start_ = clock::now() + restart_interval;
  auto made = connect(config_, RD_KAFKA_PRODUCER);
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

result<void> producer::publish(std::uint64_t number, const std::string& body,
                               const std::string& names, const event_broker::headers& with) {
  if (!client_)
    if (auto started = start(); !started) return started;
  record_fields record;
  record.add(RD_KAFKA_VTYPE_RKT).rkt = topic_.get();
  record.add(RD_KAFKA_VTYPE_MSGFLAGS).i = RD_KAFKA_MSG_F_COPY;
  record.add(RD_KAFKA_VTYPE_OPAQUE).ptr = reinterpret_cast<void*>(number);
  record.add(RD_KAFKA_VTYPE_TIMESTAMP).i64 = with.enqueued_ms;  // 0 selects the current time
  record.add_bytes(RD_KAFKA_VTYPE_VALUE, body);
  if (with.key) record.add_bytes(RD_KAFKA_VTYPE_KEY, *with.key);
  record.add_header(names_header, names);
  record.add_header(event_header, with.event);
  record.add_header(trace_header, with.traceparent);
  record.add_header(deferral_header, with.deferral);
  if (const auto refused = record.produce(client_.get()))
    return failure(rd_kafka_error_code(refused.get()), false);
  ++pending_;
  return {};
}

void producer::drop_unsent() {
  if (pending_ > 0)
    rd_kafka_purge(client_.get(), RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_NON_BLOCKING);
}

event_broker::incoming producer::poll() {
  event_broker::incoming all;
  if (!client_) return all;
  while (const owned<rd_kafka_event_t> event{rd_kafka_queue_poll(events_.get(), 0)}) {
    if (rd_kafka_event_type(event.get()) == RD_KAFKA_EVENT_DR) read_reports(event.get(), all);
    else read_error(event.get(), all);
  }
  if (!all.kept.empty()) monitor_.update([](health& h) { h.publish_confirmed(); });
  // A new handle could overtake the old one's records, so it waits for their reports.
  if (failed_ && pending_ == 0) retire();
  return all;
}

void producer::read_reports(rd_kafka_event_t* event, event_broker::incoming& into) {
  while (const rd_kafka_message_t* const report = rd_kafka_event_message_next(event)) {
    --pending_;
    const auto number = reinterpret_cast<std::uint64_t>(report->_private);
    // A leader that is replaced may have appended a record that librdkafka counts as not persisted.
    // Such a record then waits for a retry, and cannot be told from one that was never sent.
    const bool may_be_stored =
        rd_kafka_message_status(report) != RD_KAFKA_MSG_STATUS_NOT_PERSISTED ||
        report->err == RD_KAFKA_RESP_ERR__MSG_TIMED_OUT ||
        report->err == RD_KAFKA_RESP_ERR__PURGE_QUEUE ||
        report->err == RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION;
    if (report->err) into.failed.push_back({number, failure(report->err, may_be_stored)});
    else into.kept.push_back(number);
  }
}

void producer::read_error(rd_kafka_event_t* event, event_broker::incoming& into) {
  const rd_kafka_resp_err_t code = rd_kafka_event_error(event);
  if (code == RD_KAFKA_RESP_ERR__AUTHENTICATION) reload_password(client_.get(), config_);
  if (!code || !rd_kafka_event_error_is_fatal(event)) return;  // librdkafka recovers by itself
  failed_ = true;
  last_failure_ = error{errc::unreachable, fatal_reason()};
  if (pending_ == 0) return;
  into.warning = "the Kafka producer has failed and is replaced: " + fatal_reason();
  rd_kafka_purge(client_.get(), RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT |
                                    RD_KAFKA_PURGE_F_NON_BLOCKING);
}

/// Empty if there was no fatal error.
std::string producer::fatal_reason() const {
  std::array<char, 512> detail{};
  const auto code = rd_kafka_fatal_error(client_.get(), detail.data(), detail.size());
  return code ? describe(code, detail.data(), config_) : "";
}

error producer::failure(rd_kafka_resp_err_t code, bool may_be_stored) {
  if (is_record_error(code)) return {errc::invalid, describe(code, {}, config_)};
  const errc outcome = may_be_stored ? errc::timeout : errc::unreachable;
  std::string reason = fatal_reason();
  if (reason.empty() && code == RD_KAFKA_RESP_ERR__PURGE_QUEUE)
    return {outcome, "the record was dropped before Kafka had acknowledged it"};
  if (reason.empty()) reason = describe(code, {}, config_);
  monitor_.update([&](health& h) { h.publish_failed(clock::now(), reason); });
  return {outcome, std::move(reason)};
}

}  // namespace coppice::detail::kafka
