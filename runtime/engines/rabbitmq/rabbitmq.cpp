// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/engines/rabbitmq/amqp_private.hpp>
#include <coppice/runtime/engines/rabbitmq/health_private.hpp>
#include <coppice/runtime/engines/rabbitmq/rabbitmq_private.hpp>
#include <coppice/runtime/engines/rabbitmq/watch_thread_private.hpp>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <optional>
#include <random>
#include <set>
#include <utility>

namespace coppice::detail {

namespace {

using clock = std::chrono::steady_clock;

constexpr int heartbeat_seconds = 5;
constexpr int frame_bytes = 131'072;
/// Short, because the thread cannot reply to producers while it waits.
constexpr timeval connecting{1, 500'000}, answering{1, 500'000}, at_once{0, 0};
constexpr std::chrono::seconds probe_interval{2};
/// The delay before a deleted queue is declared again. A consumer of the old queue that has not
/// been cancelled by then counts as a consumer of the new one, but receives nothing.
constexpr std::chrono::seconds redeclare_delay{1};
/// Channels for publishing, consuming and health probes. Declarations use those above them.
constexpr amqp_channel_t out = 1, in = 2, probing = 3;
/// RabbitMQ 4 drops a message after 20 redeliveries by default. Its value for no limit, -1, makes
/// version 3 drop a message instead of redelivering it, and a cluster that is being upgraded runs
/// both.
constexpr std::int32_t highest_delivery_limit = INT32_MAX;
/// The low bits of a tag are RabbitMQ's delivery tag; the high bits identify the connection.
constexpr int own_bits = 40;

amqp_bytes_t bytes_of(const std::string& text) {
  return {text.size(), const_cast<char*>(text.data())};  // the library does not write to it
}
std::string text_of(const amqp_bytes_t& bytes) {
  return {static_cast<const char*>(bytes.bytes), bytes.len};
}

/// The header with the hashes of a message's field names.
constexpr const char* names_header = "coppice-fields";
constexpr const char* event_header = "coppice-event";
constexpr const char* trace_header = "traceparent";
constexpr const char* deferral_header = "coppice-deferral";
/// When a message was enqueued, in milliseconds since 1970. AMQP's `timestamp` has only seconds.
constexpr const char* enqueued_header = "coppice-enqueued";

std::string text_in(const amqp_table_t& table, std::string_view key, amqp_field_value_kind_t kind) {
  for (int i = 0; i < table.num_entries; ++i) {
    const amqp_table_entry_t& field = table.entries[i];
    if (field.value.kind == kind && text_of(field.key) == key)
      return text_of(field.value.value.bytes);
  }
  return {};
}
std::string names_in(const amqp_basic_properties_t& about) {
  if (!(about._flags & AMQP_BASIC_HEADERS_FLAG)) return {};
  return text_in(about.headers, names_header, AMQP_FIELD_KIND_BYTES);
}
event_broker::headers headers_in(const amqp_basic_properties_t& about) {
  if (!(about._flags & AMQP_BASIC_HEADERS_FLAG)) return {};
  event_broker::headers found{text_in(about.headers, trace_header, AMQP_FIELD_KIND_UTF8)};
  found.event = text_in(about.headers, event_header, AMQP_FIELD_KIND_UTF8);
  found.deferral = text_in(about.headers, deferral_header, AMQP_FIELD_KIND_UTF8);
  for (int i = 0; i < about.headers.num_entries; ++i) {
    const amqp_table_entry_t& field = about.headers.entries[i];
    if (field.value.kind == AMQP_FIELD_KIND_I64 && text_of(field.key) == enqueued_header)
      found.enqueued_ms = field.value.value.i64;
  }
  return found;
}
std::string id_in(const amqp_basic_properties_t& about) {
  return about._flags & AMQP_BASIC_MESSAGE_ID_FLAG ? text_of(about.message_id) : std::string{};
}

bool has_default_delivery_limit(amqp_connection_state_t connection) {
  const std::string version =
      text_in(*amqp_get_server_properties(connection), "version", AMQP_FIELD_KIND_UTF8);
  int major = 0;
  std::from_chars(version.data(), version.data() + version.size(), major);
  return major != 3;
}

struct queue_arguments {
  bool rejects_when_full = true;  ///< instead of dropping the oldest messages
  std::int32_t delivery_limit = 0;  ///< 0: not given

  std::vector<amqp_table_entry_t> table() const {
    std::vector<amqp_table_entry_t> all;
    const auto add = [&all](const char* key, std::uint8_t kind) -> auto& {
      all.push_back({amqp_cstring_bytes(key), {kind, {}}});
      return all.back().value.value;
    };
    add("x-queue-type", AMQP_FIELD_KIND_UTF8).bytes = amqp_cstring_bytes("quorum");
    if (rejects_when_full)
      add("x-overflow", AMQP_FIELD_KIND_UTF8).bytes = amqp_cstring_bytes("reject-publish");
    if (delivery_limit != 0) add("x-delivery-limit", AMQP_FIELD_KIND_I32).i32 = delivery_limit;
    return all;
  }
};

/// The first creates a missing queue. The others match existing queues, whose arguments cannot be
/// changed. Version 3 gets no delivery limit, so that older nodes can declare the same queue.
std::vector<queue_arguments> accepted_arguments(bool limited_by_default) {
  if (limited_by_default) return {{true, highest_delivery_limit}, {true}, {false}, {true, -1}};
  return {{true}, {false}, {true, highest_delivery_limit}};
}

result<server_url> amqp_url(std::string_view text) {
  auto url = parse_url(text);
  if (!url) return error{errc::invalid, "queue.url " + url.error().why()->what};
  if (url->scheme != url_scheme::amqp && url->scheme != url_scheme::amqps)
    return error{errc::invalid, "queue.url must start with amqp:// or amqps://"};
  if (url->user.empty()) url->user = "guest";
  if (url->path.empty()) url->path = "/";
  return url;
}

class rabbitmq final : public event_broker {
 public:
  rabbitmq(queue_config to, std::string named, store::availability_listener listener)
      : config_(std::move(to)),
        url_(amqp_url(config_.url)),
        listener_(std::move(listener)),
        health_(url_ ? url_->hosts.size() : 1),
        queue_(std::move(named)),
        next_(std::random_device{}()),
        sender_(std::to_string(std::random_device{}()) + '-') {}
  void attach_names(const std::string& names) override { names_ = names; }
  ~rabbitmq() override { close(); }

  result<void> open(std::uint32_t prefetch) override;
  result<void> publish(std::uint64_t number, const std::string& body, const headers& with) override;
  result<void> acknowledge(std::uint64_t tag) override;
  result<incoming> poll() override;
  void wait(std::function<void()> then) override { watch_.wait(std::move(then)); }
  void forget() override { watch_.stop(); }

 private:
  void close() {
    if (!to_) return;
    ::shutdown(amqp_get_sockfd(to_), SHUT_RDWR);  // the watch has a copy
    amqp_destroy_connection(std::exchange(to_, nullptr));
  }
  error failure(const std::string& what) const {
    return {errc::unreachable, "RabbitMQ at " + where_ + ": " + what};
  }
  result<void> answered(const amqp_rpc_reply_t& r) const;
  result<void> connect(const url_host& server);
  result<void> declare(std::uint32_t prefetch);
  result<void> declare_queue();
  result<void> connect_to_next(std::uint32_t prefetch);
  result<void> probe();
  result<void> take_probe_reply(const amqp_method_t& reply);
  void report_health();
  error queue_deleted() {
    gone_until_ = clock::now() + redeclare_delay;
    return failure("the queue was deleted");
  }
  result<void> take(const amqp_frame_t& frame, incoming& into);
  void settle(std::uint64_t tag, bool multiple, bool kept, incoming& into);

  const queue_config config_;
  const result<server_url> url_;
  const store::availability_listener listener_;
  rabbitmq_health health_;
  std::optional<rabbitmq_health::status> reported_;
  const std::string queue_;
  std::size_t next_;  ///< the index of the next server
  std::string names_;
  const std::string sender_;  ///< the prefix of this publisher's message ids
  std::string where_;
  amqp_connection_state_t to_ = nullptr;
  std::uint64_t connection_number_ = 0;  ///< connections so far
  std::uint64_t last_tag_ = 0;  ///< of the last publish on this connection
  std::vector<std::pair<std::uint64_t, std::uint64_t>> sent_;  ///< tags and numbers, in order
  std::set<std::string> returned_;  ///< ids of messages that were returned as unroutable
  clock::time_point gone_until_{};  ///< see `redeclare_delay`
  std::optional<error> over_;  ///< why this connection is unusable
  std::optional<error> alarm_;  ///< why the broker has blocked this connection
  bool rejected_ = false;  ///< a publish on this connection
  bool may_drop_ = false, warned_ = false;  ///< about the default delivery limit
  std::optional<clock::time_point> next_probe_;  ///< empty: one is pending, or none is sent
  watch_thread watch_;
};

result<void> rabbitmq::answered(const amqp_rpc_reply_t& r) const {
  if (r.reply_type == AMQP_RESPONSE_NORMAL) return {};
  if (r.reply_type != AMQP_RESPONSE_SERVER_EXCEPTION) {
    const bool shows_none = r.library_error == AMQP_STATUS_SSL_ERROR && config_.certificate.empty();
    return failure(amqp_error_string2(r.library_error) +
                   std::string{shows_none ? "; the server may require a client certificate: set "
                                            "queue.certificate and queue.key"
                                          : ""});
  }
  if (r.reply.id == AMQP_CONNECTION_CLOSE_METHOD)
    return failure(text_of(static_cast<amqp_connection_close_t*>(r.reply.decoded)->reply_text));
  if (r.reply.id == AMQP_CHANNEL_CLOSE_METHOD)
    return failure(text_of(static_cast<amqp_channel_close_t*>(r.reply.decoded)->reply_text));
  return failure("the server refused a request");
}

result<void> rabbitmq::connect(const url_host& server) {
  where_ = server.text();
  std::string password = "guest";
  if (config_.password.from != secret::source::none) {
    auto known = resolve(config_.password);
    if (!known) return failure(known.error().why()->what);
    password = std::move(*known);
  }
  to_ = amqp_new_connection();
  amqp_set_handshake_timeout(to_, &answering);
  amqp_set_rpc_timeout(to_, &answering);
  const bool tls = url_->scheme == url_scheme::amqps;
  amqp_socket_t* const socket = tls ? amqp_ssl_socket_new(to_) : amqp_tcp_socket_new(to_);
  if (!socket) return failure("cannot create a socket");
  if (tls) {
    amqp_ssl_socket_set_verify_peer(socket, 1);
    amqp_ssl_socket_set_verify_hostname(socket, 1);
    if (amqp_ssl_socket_set_cacert(socket, config_.ca.c_str()) != AMQP_STATUS_OK)
      return failure("cannot read the CA certificate: " + config_.ca);
    if (!config_.certificate.empty() &&
        amqp_ssl_socket_set_key(socket, config_.certificate.c_str(), config_.key.c_str()) !=
            AMQP_STATUS_OK)
      return failure("cannot read the client certificate or its key: " + config_.certificate);
  }
  if (const int how =
          amqp_socket_open_noblock(socket, server.name.c_str(), server.port, &connecting);
      how != AMQP_STATUS_OK)
    return failure(amqp_error_string2(how));
  // An overloaded server stops reading, which would block writes indefinitely.
  constexpr int silence = static_cast<int>(answering.tv_sec * 1'000 + answering.tv_usec / 1'000);
  ::setsockopt(amqp_get_sockfd(to_), IPPROTO_TCP, TCP_USER_TIMEOUT, &silence, sizeof silence);
  // Without these capabilities the server does not report a deleted queue, a resource alarm, or the
  // reason for a failed login.
  const std::string names[] = {"consumer_cancel_notify", "connection.blocked",
                               "authentication_failure_close", "capabilities"};
  amqp_table_entry_t each[3]{}, all{};
  for (int i = 0; i < 3; ++i) {
    each[i].key = bytes_of(names[i]);
    each[i].value.kind = AMQP_FIELD_KIND_BOOLEAN;
    each[i].value.value.boolean = 1;
  }
  all.key = bytes_of(names[3]);
  all.value.kind = AMQP_FIELD_KIND_TABLE;
  all.value.value.table = {3, each};
  const amqp_table_t about_us{1, &all};
  return answered(amqp_login_with_properties(to_, url_->path.c_str(), 0, frame_bytes,
                                             heartbeat_seconds, &about_us, AMQP_SASL_METHOD_PLAIN,
                                             url_->user.c_str(), password.c_str()));
}

result<void> rabbitmq::declare_queue() {
  const bool limited_by_default = has_default_delivery_limit(to_);
  amqp_channel_t channel = probing;
  result<void> refusal;
  for (const queue_arguments& arguments : accepted_arguments(limited_by_default)) {
    amqp_channel_open(to_, ++channel);  // a refusal closes it
    if (auto opened = answered(amqp_get_rpc_reply(to_)); !opened) return opened;
    auto table = arguments.table();
    if (const auto* queue = amqp_queue_declare(to_, channel, bytes_of(queue_), 0, 1, 0, 0,
                                               {static_cast<int>(table.size()), table.data()})) {
      health_.queue_length(queue->message_count);
      may_drop_ = limited_by_default && arguments.delivery_limit == 0;
      return {};
    }
    const amqp_rpc_reply_t said = amqp_get_rpc_reply(to_);
    if (said.reply_type != AMQP_RESPONSE_SERVER_EXCEPTION ||
        said.reply.id != AMQP_CHANNEL_CLOSE_METHOD ||
        static_cast<amqp_channel_close_t*>(said.reply.decoded)->reply_code !=
            AMQP_PRECONDITION_FAILED)
      return answered(said);
    // A refusal names one argument that differs. Prefer one that is not optional.
    if (arguments.delivery_limit == 0 &&
        (refusal || refusal.error().why()->what.find("'x-overflow'") != std::string::npos))
      refusal = answered(said);
  }
  return refusal;
}

result<void> rabbitmq::declare(std::uint32_t prefetch) {
  const auto last = [this] { return answered(amqp_get_rpc_reply(to_)); };
  if (auto step = declare_queue(); !step) return step;
  amqp_channel_open(to_, out);
  if (auto step = last(); !step) return step;
  amqp_confirm_select(to_, out);
  if (auto step = last(); !step) return step;
  if (prefetch == 0) {
    if (!listener_) return {};
    amqp_channel_open(to_, probing);
    if (auto step = last(); !step) return step;
    amqp_tx_select(to_, probing);
    next_probe_ = clock::now();
    return last();
  }
  health_.unblocked();  // a consumer sends no probes: it must keep running during an alarm
  amqp_channel_open(to_, in);
  if (auto step = last(); !step) return step;
  amqp_basic_qos(to_, in, 0, static_cast<std::uint16_t>(std::min(prefetch, 65'535U)), 0);
  if (auto step = last(); !step) return step;
  amqp_basic_consume(to_, in, bytes_of(queue_), amqp_empty_bytes, 0, 0, 0, amqp_empty_table);
  return last();
}

result<void> rabbitmq::connect_to_next(std::uint32_t prefetch) {
  if (!url_) return url_.error();
  if (auto made = connect(url_->hosts[next_++ % url_->hosts.size()]); !made) return made;
  return declare(prefetch);
}

result<void> rabbitmq::open(std::uint32_t prefetch) {
  close();
  if (std::exchange(rejected_, false) || !sent_.empty()) health_.publishes_abandoned(clock::now());
  ++connection_number_;
  last_tag_ = 0;
  sent_.clear();
  returned_.clear();
  over_.reset();
  alarm_.reset();
  next_probe_.reset();
  if (clock::now() < gone_until_)
    return failure("the queue was deleted and will be declared again shortly");
  auto opened = connect_to_next(prefetch);
  if (opened) {
    health_.connected();
    watch_.watch(amqp_get_sockfd(to_));
  } else {
    health_.connect_failed(opened.error().why()->what);
    close();
  }
  report_health();
  return opened;
}

void rabbitmq::report_health() {
  const auto status = health_.current(clock::now());
  if (listener_ && status && std::exchange(reported_, status) != status)
    listener_(status->state, status->reason);
}

/// RabbitMQ announces a resource alarm only to connections that publish. The probe publishes in a
/// transaction that it rolls back, so no message is routed.
result<void> rabbitmq::probe() {
  if (!next_probe_ || clock::now() < *next_probe_ || alarm_) return {};
  next_probe_.reset();
  int how = amqp_basic_publish(to_, probing, amqp_empty_bytes, amqp_empty_bytes, 0, 0, nullptr,
                               amqp_cstring_bytes("probe"));
  amqp_tx_rollback_t rollback{};
  if (how == AMQP_STATUS_OK)
    how = amqp_send_method(to_, probing, AMQP_TX_ROLLBACK_METHOD, &rollback);
  if (how == AMQP_STATUS_OK && health_.needs_queue_length()) {
    amqp_queue_declare_t inspect{};
    inspect.queue = bytes_of(queue_);
    inspect.passive = 1;
    how = amqp_send_method(to_, probing, AMQP_QUEUE_DECLARE_METHOD, &inspect);
  }
  if (how != AMQP_STATUS_OK) return failure(amqp_error_string2(how));
  return {};
}

result<void> rabbitmq::take_probe_reply(const amqp_method_t& reply) {
  if (reply.id == AMQP_QUEUE_DECLARE_OK_METHOD) {
    health_.queue_length(static_cast<amqp_queue_declare_ok_t*>(reply.decoded)->message_count);
    return {};
  }
  if (!alarm_) health_.unblocked();
  if (reply.id != AMQP_CHANNEL_CLOSE_METHOD) {
    next_probe_ = clock::now() + probe_interval;
    return {};
  }
  next_probe_.reset();
  const auto& closed = *static_cast<const amqp_channel_close_t*>(reply.decoded);
  if (closed.reply_code == AMQP_ACCESS_REFUSED) return {};  // a user that may only consume
  return closed.reply_code == AMQP_NOT_FOUND ? queue_deleted()
                                             : failure(text_of(closed.reply_text));
}

result<void> rabbitmq::publish(std::uint64_t number, const std::string& body, const headers& with) {
  if (alarm_) return *alarm_;
  amqp_basic_properties_t about{};
  about._flags = AMQP_BASIC_DELIVERY_MODE_FLAG | AMQP_BASIC_MESSAGE_ID_FLAG;
  about.delivery_mode = AMQP_DELIVERY_PERSISTENT;
  const std::string name = sender_ + std::to_string(number);
  about.message_id = bytes_of(name);
  std::array<amqp_table_entry_t, 5> entries{};
  about.headers = {0, entries.data()};
  const auto add = [&about](const char* key, amqp_field_value_kind_t kind) -> auto& {
    about._flags |= AMQP_BASIC_HEADERS_FLAG;
    amqp_table_entry_t& entry = about.headers.entries[about.headers.num_entries++];
    entry = {amqp_cstring_bytes(key), {static_cast<std::uint8_t>(kind), {}}};
    return entry.value.value;
  };
  if (!names_.empty()) add(names_header, AMQP_FIELD_KIND_BYTES).bytes = bytes_of(names_);
  if (!with.event.empty()) add(event_header, AMQP_FIELD_KIND_UTF8).bytes = bytes_of(with.event);
  if (!with.traceparent.empty())
    add(trace_header, AMQP_FIELD_KIND_UTF8).bytes = bytes_of(with.traceparent);
  if (!with.deferral.empty())
    add(deferral_header, AMQP_FIELD_KIND_UTF8).bytes = bytes_of(with.deferral);
  if (with.enqueued_ms != 0) add(enqueued_header, AMQP_FIELD_KIND_I64).i64 = with.enqueued_ms;
  const int how = amqp_basic_publish(to_, out, amqp_empty_bytes, bytes_of(queue_), 1, 0, &about,
                                     bytes_of(body));
  if (how != AMQP_STATUS_OK) return failure(amqp_error_string2(how));
  sent_.emplace_back(++last_tag_, number);
  return {};
}

result<void> rabbitmq::acknowledge(std::uint64_t tag) {
  if (tag >> own_bits != connection_number_)
    return {};  // from an old connection: it is redelivered
  const int how = amqp_basic_ack(to_, in, tag & ((std::uint64_t{1} << own_bits) - 1), 0);
  if (how != AMQP_STATUS_OK) return failure(amqp_error_string2(how));
  return {};
}

void rabbitmq::settle(std::uint64_t tag, bool multiple, bool kept, incoming& into) {
  const auto end = std::upper_bound(sent_.begin(), sent_.end(), std::pair{tag, UINT64_MAX});
  const auto begin = multiple || end == sent_.begin() ? sent_.begin() : std::prev(end);
  for (auto at = begin; at != end; ++at) {
    const bool returned = returned_.erase(sender_ + std::to_string(at->second)) > 0;
    (kept && !returned ? into.kept : into.refused).push_back(at->second);
  }
  sent_.erase(begin, end);
  // Confirms of earlier publishes may arrive after a rejection.
  rejected_ = rejected_ || !kept;
  if (!kept) health_.publish_rejected(clock::now());
  else if (!rejected_) health_.publish_confirmed();
}

/// Handles a delivery, a publisher confirm, or the end of the connection.
result<void> rabbitmq::take(const amqp_frame_t& frame, incoming& into) {
  if (frame.frame_type != AMQP_FRAME_METHOD) return {};
  if (frame.channel == probing) return take_probe_reply(frame.payload.method);
  const void* const what = frame.payload.method.decoded;
  amqp_message_t message{};
  switch (frame.payload.method.id) {
    case AMQP_BASIC_DELIVER_METHOD: {
      const auto& event = *static_cast<const amqp_basic_deliver_t*>(what);
      const std::uint64_t tag = connection_number_ << own_bits | event.delivery_tag;
      const bool again = event.redelivered != 0;
      if (auto read = answered(amqp_read_message(to_, in, &message, 0)); !read) return read;
      into.events.push_back({tag, again, text_of(message.body), names_in(message.properties),
                             id_in(message.properties), headers_in(message.properties)});
      amqp_destroy_message(&message);
      return {};
    }
    case AMQP_BASIC_ACK_METHOD: {
      const auto& ack = *static_cast<const amqp_basic_ack_t*>(what);
      settle(ack.delivery_tag, ack.multiple, true, into);
      return {};
    }
    case AMQP_BASIC_NACK_METHOD: {
      const auto& nack = *static_cast<const amqp_basic_nack_t*>(what);
      settle(nack.delivery_tag, nack.multiple, false, into);
      return {};
    }
    case AMQP_BASIC_RETURN_METHOD:  // the message was unroutable; its confirm follows
      if (auto read = answered(amqp_read_message(to_, frame.channel, &message, 0)); !read)
        return read;
      returned_.insert(id_in(message.properties));
      gone_until_ = clock::now() + redeclare_delay;
      amqp_destroy_message(&message);
      return {};
    case AMQP_CHANNEL_CLOSE_METHOD:
      return failure(text_of(static_cast<const amqp_channel_close_t*>(what)->reply_text));
    case AMQP_CONNECTION_CLOSE_METHOD:
      return failure(text_of(static_cast<const amqp_connection_close_t*>(what)->reply_text));
    case AMQP_CONNECTION_BLOCKED_METHOD:
      alarm_ = failure("publishing is blocked by a resource alarm: " +
                       text_of(static_cast<const amqp_connection_blocked_t*>(what)->reason));
      health_.blocked(alarm_->why()->what);
      if (!sent_.empty()) return *alarm_;
      return {};  // an idle connection waits for the end of the alarm
    case AMQP_CONNECTION_UNBLOCKED_METHOD:
      alarm_.reset();
      health_.unblocked();
      return {};
    case AMQP_BASIC_CANCEL_METHOD: return queue_deleted();
    default: return {};
  }
}

result<event_broker::incoming> rabbitmq::poll() {
  incoming all;
  while (!over_) {
    amqp_maybe_release_buffers(to_);
    amqp_frame_t frame{};
    const int how = amqp_simple_wait_frame_noblock(to_, &frame, &at_once);
    if (how == AMQP_STATUS_TIMEOUT) break;
    const auto step = how == AMQP_STATUS_OK ? take(frame, all) : failure(amqp_error_string2(how));
    if (!step) over_ = step.error();
  }
  if (!over_)
    if (const auto sent = probe(); !sent) over_ = sent.error();
  report_health();
  if (!over_) {
    if (may_drop_ && !std::exchange(warned_, true))
      all.warning =
          "the RabbitMQ queue '" + queue_ +
          "' was created without x-delivery-limit, so the broker may drop a message after 20 "
          "redeliveries; unless you have done so, give it a policy with delivery-limit " +
          std::to_string(highest_delivery_limit);
    return all;
  }
  all.events.clear();  // the broker redelivers them
  if (all.kept.empty()) return *over_;
  return all;
}

}  // namespace

std::shared_ptr<event_broker> make_rabbitmq(const queue_config& to, std::string named,
                                            store::availability_listener listener) {
  return std::make_shared<rabbitmq>(to, std::move(named), std::move(listener));
}

}  // namespace coppice::detail
