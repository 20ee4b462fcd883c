// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/config/url_private.hpp>
#include <coppice/runtime/groups/rabbitmq_private.hpp>
#include <coppice/runtime/groups/socket_bell_private.hpp>

#include <amqp.h>
#include <amqp_ssl_socket.h>
#include <amqp_tcp_socket.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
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
/// Short, for the thread that waits answers nobody who puts an event meanwhile.
constexpr timeval connecting{1, 500'000}, answering{1, 500'000}, at_once{0, 0};
/// After a queue was deleted. Who has taken from it and has not been told by then is taken for a
/// consumer of the next one, and gets nothing.
constexpr std::chrono::seconds make_anew_after{1};
/// One for what is put, one for what is taken.
constexpr amqp_channel_t out = 1, in = 2;
/// Of a tag: what stands before RabbitMQ's own number says which connection it is of.
constexpr int own_bits = 40;

amqp_bytes_t bytes_of(const std::string& text) {
  return {text.size(), const_cast<char*>(text.data())};  // which it does not write to
}
std::string text_of(const amqp_bytes_t& bytes) {
  return {static_cast<const char*>(bytes.bytes), bytes.len};
}

/// The header with the hashes of a message's field names.
constexpr const char* names_header = "coppice-fields";

std::string names_in(const amqp_basic_properties_t& about) {
  if (!(about._flags & AMQP_BASIC_HEADERS_FLAG)) return {};
  for (int i = 0; i < about.headers.num_entries; ++i) {
    const amqp_table_entry_t& header = about.headers.entries[i];
    if (header.value.kind == AMQP_FIELD_KIND_BYTES && text_of(header.key) == names_header)
      return text_of(header.value.value.bytes);
  }
  return {};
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
        queue_(std::move(named)),
        next_(std::random_device{}()),
        sender_(std::to_string(std::random_device{}()) + '-') {}
  void attach_names(const std::string& names) override { names_ = names; }
  ~rabbitmq() override { close(); }

  result<void> open(std::uint32_t in_hand) override;
  result<void> put(std::uint64_t number, const std::string& body) override;
  result<void> confirm(std::uint64_t tag) override;
  result<incoming> hear() override;
  void wait(std::function<void()> then) override { bell_.wait(std::move(then)); }
  void forget() override { bell_.forget(); }

 private:
  void close() {
    if (!to_) return;
    ::shutdown(amqp_get_sockfd(to_), SHUT_RDWR);  // the bell has a copy
    amqp_destroy_connection(std::exchange(to_, nullptr));
  }
  error wrong(const std::string& what) const {
    return {errc::unreachable, "RabbitMQ at " + where_ + ": " + what};
  }
  result<void> answered(const amqp_rpc_reply_t& r) const;
  result<void> connect(const std::string& host, int port);
  result<void> declare(std::uint32_t in_hand);
  result<void> declare_queue();
  result<void> take(const amqp_frame_t& frame, incoming& into);
  void settle(std::uint64_t tag, bool multiple, bool kept, incoming& into);

  const queue_config config_;
  const result<server_url> url_;
  const store::availability_listener listener_;
  const std::string queue_;
  std::size_t next_;  ///< server
  std::string names_;
  const std::string sender_;  ///< what the names of its messages begin with
  std::string where_;
  amqp_connection_state_t to_ = nullptr;
  std::uint64_t life_ = 0;  ///< connections so far
  std::uint64_t last_tag_ = 0;  ///< of what was put over this one
  std::vector<std::pair<std::uint64_t, std::uint64_t>> sent_;  ///< tags and numbers, in order
  std::set<std::string> returned_;  ///< names of messages that found no queue
  clock::time_point gone_until_{};  ///< its queue, see `make_anew_after`
  std::optional<error> over_;  ///< why this connection is of no further use
  socket_bell bell_;
};

result<void> rabbitmq::answered(const amqp_rpc_reply_t& r) const {
  if (r.reply_type == AMQP_RESPONSE_NORMAL) return {};
  if (r.reply_type != AMQP_RESPONSE_SERVER_EXCEPTION) {
    const bool shows_none = r.library_error == AMQP_STATUS_SSL_ERROR && config_.certificate.empty();
    return wrong(amqp_error_string2(r.library_error) +
                 std::string{shows_none ? "; it may ask for a certificate: name one by "
                                          "queue.certificate and queue.key"
                                        : ""});
  }
  if (r.reply.id == AMQP_CONNECTION_CLOSE_METHOD)
    return wrong(text_of(static_cast<amqp_connection_close_t*>(r.reply.decoded)->reply_text));
  if (r.reply.id == AMQP_CHANNEL_CLOSE_METHOD)
    return wrong(text_of(static_cast<amqp_channel_close_t*>(r.reply.decoded)->reply_text));
  return wrong("it has refused a request");
}

result<void> rabbitmq::connect(const std::string& host, int port) {
  where_ = host + ':' + std::to_string(port);
  std::string password = "guest";
  if (config_.password.from != secret::source::none) {
    auto known = resolve(config_.password);
    if (!known) return wrong(known.error().why()->what);
    password = std::move(*known);
  }
  to_ = amqp_new_connection();
  amqp_set_handshake_timeout(to_, &answering);
  amqp_set_rpc_timeout(to_, &answering);
  const bool tls = url_->scheme == url_scheme::amqps;
  amqp_socket_t* const socket = tls ? amqp_ssl_socket_new(to_) : amqp_tcp_socket_new(to_);
  if (!socket) return wrong("no socket can be made");
  if (tls) {
    amqp_ssl_socket_set_verify_peer(socket, 1);
    amqp_ssl_socket_set_verify_hostname(socket, 1);
    if (amqp_ssl_socket_set_cacert(socket, config_.ca.c_str()) != AMQP_STATUS_OK)
      return wrong("its authority's certificate cannot be read: " + config_.ca);
    if (!config_.certificate.empty() &&
        amqp_ssl_socket_set_key(socket, config_.certificate.c_str(), config_.key.c_str()) !=
            AMQP_STATUS_OK)
      return wrong("the certificate or key to show cannot be read: " + config_.certificate);
  }
  if (const int how = amqp_socket_open_noblock(socket, host.c_str(), port, &connecting);
      how != AMQP_STATUS_OK)
    return wrong(amqp_error_string2(how));
  // A server that takes nothing more stops reading, and would be waited for.
  constexpr int silence = static_cast<int>(answering.tv_sec * 1'000 + answering.tv_usec / 1'000);
  ::setsockopt(amqp_get_sockfd(to_), IPPROTO_TCP, TCP_USER_TIMEOUT, &silence, sizeof silence);
  // Without these it says neither that a queue has gone, nor that it is full, nor why it refuses a
  // user.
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

/// A policy may say how much a queue holds. Full it shall refuse what is put, and not drop what
/// waits. One that a release before this has made does not say so, and is taken as it is.
result<void> rabbitmq::declare_queue() {
  const std::string words[] = {"x-queue-type", "quorum", "x-overflow", "reject-publish"};
  amqp_table_entry_t each[2]{};
  for (std::size_t i = 0; i < 2; ++i) {
    each[i].key = bytes_of(words[2 * i]);
    each[i].value.kind = AMQP_FIELD_KIND_UTF8;
    each[i].value.value.bytes = bytes_of(words[2 * i + 1]);
  }
  result<void> made;
  for (const int arguments : {2, 1}) {
    const auto by = static_cast<amqp_channel_t>(in + arguments);  // which a refusal closes
    amqp_channel_open(to_, by);
    if (made = answered(amqp_get_rpc_reply(to_)); !made) return made;
    amqp_queue_declare(to_, by, bytes_of(queue_), 0, 1, 0, 0, {arguments, each});
    const amqp_rpc_reply_t said = amqp_get_rpc_reply(to_);
    made = answered(said);  // a refusal names the argument that others have chosen
    if (made || said.reply_type != AMQP_RESPONSE_SERVER_EXCEPTION ||
        said.reply.id != AMQP_CHANNEL_CLOSE_METHOD)
      break;
  }
  return made;
}

result<void> rabbitmq::declare(std::uint32_t in_hand) {
  const auto last = [this] { return answered(amqp_get_rpc_reply(to_)); };
  if (auto well = declare_queue(); !well) return well;
  amqp_channel_open(to_, out);
  if (auto well = last(); !well) return well;
  amqp_confirm_select(to_, out);
  if (auto well = last(); !well) return well;
  if (in_hand == 0) return {};
  amqp_channel_open(to_, in);
  if (auto well = last(); !well) return well;
  amqp_basic_qos(to_, in, 0, static_cast<std::uint16_t>(std::min(in_hand, 65'535U)), 0);
  if (auto well = last(); !well) return well;
  amqp_basic_consume(to_, in, bytes_of(queue_), amqp_empty_bytes, 0, 0, 0, amqp_empty_table);
  return last();
}

result<void> rabbitmq::open(std::uint32_t in_hand) {
  close();
  ++life_;
  last_tag_ = 0;
  sent_.clear();
  returned_.clear();
  over_.reset();
  if (clock::now() < gone_until_) return wrong("its queue was deleted, and is made anew soon");
  if (!url_) return url_.error();
  const auto& [host, port] = url_->hosts[next_++ % url_->hosts.size()];
  auto opened = connect(host, port);
  if (opened) opened = declare(in_hand);
  if (listener_)
    listener_(opened ? store::availability::available : store::availability::unreachable,
              opened ? "" : opened.error().why()->what);
  if (!opened) {
    close();
    return opened;
  }
  bell_.watch(amqp_get_sockfd(to_));
  return {};
}

result<void> rabbitmq::put(std::uint64_t number, const std::string& body) {
  amqp_basic_properties_t about{};
  about._flags = AMQP_BASIC_DELIVERY_MODE_FLAG | AMQP_BASIC_MESSAGE_ID_FLAG;
  about.delivery_mode = AMQP_DELIVERY_PERSISTENT;
  const std::string name = sender_ + std::to_string(number);
  about.message_id = bytes_of(name);
  amqp_table_entry_t header{amqp_cstring_bytes(names_header), {AMQP_FIELD_KIND_BYTES, {}}};
  if (!names_.empty()) {
    header.value.value.bytes = bytes_of(names_);
    about._flags |= AMQP_BASIC_HEADERS_FLAG;
    about.headers = {1, &header};
  }
  const int how = amqp_basic_publish(to_, out, amqp_empty_bytes, bytes_of(queue_), 1, 0, &about,
                                     bytes_of(body));
  if (how != AMQP_STATUS_OK) return wrong(amqp_error_string2(how));
  sent_.emplace_back(++last_tag_, number);
  return {};
}

result<void> rabbitmq::confirm(std::uint64_t tag) {
  if (tag >> own_bits != life_) return {};  // it has come, or comes, again
  const int how = amqp_basic_ack(to_, in, tag & ((std::uint64_t{1} << own_bits) - 1), 0);
  if (how != AMQP_STATUS_OK) return wrong(amqp_error_string2(how));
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
}

/// An event, what has become of those that were put, or the connection's end.
result<void> rabbitmq::take(const amqp_frame_t& frame, incoming& into) {
  if (frame.frame_type != AMQP_FRAME_METHOD) return {};
  const void* const what = frame.payload.method.decoded;
  amqp_message_t message{};
  switch (frame.payload.method.id) {
    case AMQP_BASIC_DELIVER_METHOD: {
      const auto& event = *static_cast<const amqp_basic_deliver_t*>(what);
      const std::uint64_t tag = life_ << own_bits | event.delivery_tag;
      const bool again = event.redelivered != 0;
      if (auto read = answered(amqp_read_message(to_, in, &message, 0)); !read) return read;
      into.events.push_back({tag, again, text_of(message.body), names_in(message.properties)});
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
    case AMQP_BASIC_RETURN_METHOD:  // it has found no queue, and is confirmed after that
      if (auto read = answered(amqp_read_message(to_, frame.channel, &message, 0)); !read)
        return read;
      returned_.insert(text_of(message.properties.message_id));
      gone_until_ = clock::now() + make_anew_after;
      amqp_destroy_message(&message);
      return {};
    case AMQP_CHANNEL_CLOSE_METHOD:
      return wrong(text_of(static_cast<const amqp_channel_close_t*>(what)->reply_text));
    case AMQP_CONNECTION_CLOSE_METHOD:
      return wrong(text_of(static_cast<const amqp_connection_close_t*>(what)->reply_text));
    case AMQP_CONNECTION_BLOCKED_METHOD:
      return wrong("it takes nothing: its disk or memory is full");
    case AMQP_BASIC_CANCEL_METHOD:
      gone_until_ = clock::now() + make_anew_after;
      return wrong("its queue was deleted");
    default: return {};
  }
}

result<event_broker::incoming> rabbitmq::hear() {
  incoming all;
  while (!over_) {
    amqp_maybe_release_buffers(to_);
    amqp_frame_t frame{};
    const int how = amqp_simple_wait_frame_noblock(to_, &frame, &at_once);
    if (how == AMQP_STATUS_TIMEOUT) return all;
    const auto well = how == AMQP_STATUS_OK ? take(frame, all) : wrong(amqp_error_string2(how));
    if (!well) over_ = well.error();
  }
  all.events.clear();  // they come again
  if (all.kept.empty()) return *over_;
  return all;
}

}  // namespace

std::shared_ptr<event_broker> make_rabbitmq(const queue_config& to, std::string named,
                                            store::availability_listener listener) {
  return std::make_shared<rabbitmq>(to, std::move(named), std::move(listener));
}

}  // namespace coppice::detail
