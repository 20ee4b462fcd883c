// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/connection_private.hpp>
#include <coppice/runtime/http/detail/request_traits.hpp>
#include <coppice/runtime/http/error_status_private.hpp>
#include <coppice/runtime/http/message_private.hpp>
#include <coppice/runtime/http/origin_policy_private.hpp>
#include <coppice/runtime/http/target_private.hpp>
#include <coppice/runtime/http/text_private.hpp>
#include <coppice/runtime/wire/handshake.hpp>

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <ctime>
#include <stdexcept>
#include <utility>

#include <boost/asio/post.hpp>
#include <boost/beast/core/string.hpp>
#include <boost/beast/http/error.hpp>

namespace coppice::http {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace bhttp = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;
using std::chrono::milliseconds;

namespace {

constexpr std::size_t most_read = std::size_t{16} * 1024;
/// A client that sends more than this while it receives a stream is disconnected.
constexpr std::size_t max_stream_input = std::size_t{1024} * 1024;
/// How long a connection stays open for a silent client after its last response.
constexpr milliseconds drain_time{1'000};
/// How long a client above the connection limit may take to send its header.
constexpr milliseconds surplus_time{250};
/// The maximum size of one write. Each write has its own deadline.
constexpr std::size_t most_written = std::size_t{256} * 1024;

std::string_view view_of(const beast::flat_buffer& buffer) {
  return {static_cast<const char*>(buffer.data().data()), buffer.size()};
}

}  // namespace

connection::connection(server::implementation& home, tcp::socket socket, bool is_surplus)
    : home_(home),
      channel_(std::make_shared<channel>(std::move(socket))),
      is_surplus_(is_surplus),
      buffer_(buffer_bytes(home.options.limits)),
      reader_(limits().header_bytes, limits().body_bytes) {
  error_code ignored;
  const auto peer = channel_->socket().remote_endpoint(ignored);
  from_this_machine_ = !ignored && peer.address().is_loopback();
  peer_ = ignored ? std::string{} : as_text(peer);
}

void connection::begin() {
  alarm_ = home_.open.add(shared_from_this());
  buffers_ = std::make_shared<connection_buffers>(home_.budget,
                                                  [office = home_.office, weak = weak_from_this()] {
                                                    const std::lock_guard lock{office->guard};
                                                    if (!office->context) return;
                                                    asio::post(*office->context, [weak] {
                                                      if (const auto me = weak.lock()) me->close();
                                                    });
                                                  });
  expect_request(is_surplus_ ? surplus_time : limits().request_deadline);
  if (is_surplus_) phase_ = phase::reading;  // so that a silent client gets a response too
  if (home_.tls) secure();
  else read();
}

void connection::close() {
  if (phase_ == phase::closed) return;
  phase_ = phase::closed;
  at_work(false);
  if (records_) records_->detach();
  if (buffers_->is_released()) {
    error_code ignored;  // a reset also frees the kernel's buffer
    channel_->socket().set_option(tcp::socket::linger{true, 0}, ignored);
    home_.on_released(peer_);
  }
  channel_->close();
  home_.surplus.erase(this);
  const auto keeps_alive = home_.open.remove(alarm_);
  if (auto f = std::exchange(afterwards_, nullptr)) f();
}

/// Leaves out the room for one read, which every connection has, and the part of a request's body
/// that is only reserved.
void connection::count_buffers() {
  const std::size_t input =
      buffer_.capacity() - std::min(buffer_.capacity(), most_read) + reader_.body_size();
  buffers_->set(connection_buffers::part::messages, input + body_.capacity());
  buffers_->enforce();
}

void connection::need_tick() {
  if (phase_ != phase::closed) alarm_.set({});
}

void connection::plan_tick() {
  if (phase_ == phase::waiting) alarm_.set(deadline_);
  if (phase_ == phase::upgraded) alarm_.set(session_->next_tick());
  if (phase_ == phase::streaming && !writing_) alarm_.set(last_written_ + limits().stream_pause);
}

void connection::on_tick(clock::time_point now) {
  if (phase_ == phase::upgraded)
    return records_->wants_disconnect() ? close() : session_->on_tick(now);
  if (phase_ == phase::streaming && records_->wants_disconnect()) return close();
  if (phase_ == phase::streaming && !writing_ && now - last_written_ >= limits().stream_pause) {
    // Keep-alive: only a write detects a peer that disappeared silently.
    const bool events = records_->format() == stream_format::event_stream;
    write_records(events ? ":\n\n" : "\n", false);
  }
  // A client that does not read must not delay a shutdown.
  if (phase_ == phase::streaming && home_.ending) deadline_ = std::min(deadline_, now + drain_time);
  if (phase_ == phase::handling && home_.options.for_anyone && has_left()) {
    report_response(0);
    return close();
  }
  if (now < deadline_) return;
  if (phase_ == phase::draining) return close();
  if (phase_ == phase::handling) {
    home_.counted.timeouts.fetch_add(1, std::memory_order_relaxed);
    return respond(adapted(refusal(504, "there was no answer in time")), keep_, with_body_);
  }
  if (!std::exchange(timed_out_, true) && !is_surplus_)
    home_.counted.timeouts.fetch_add(1, std::memory_order_relaxed);
  if (phase_ == phase::reading) {
    error_code ignored;
    // `read` completes and sends 408. Each tick repeats this, because a TLS read continues if it
    // has just received part of a record.
    channel_->socket().cancel(ignored);
  } else {
    if (home_.options.tls && certificate_.empty() && phase_ == phase::waiting)
      home_.tell(peer_ + " was refused: it did not complete its TLS handshake in time");
    close();
  }
}

bool connection::is_replaceable(clock::time_point recently) const noexcept {
  if (is_surplus_) return false;
  // Clients that replace each other between requests would spend all their time on handshakes.
  if (home_.options.for_anyone && home_.tls)
    return waiting() && std::max(since_, channel_->last_received()) < recently;
  if (waiting() || home_.options.for_anyone) return waiting();
  return phase_ == phase::reading || phase_ == phase::draining ||
         (phase_ == phase::responding && (!is_privileged_ || since_ < recently));
}

void connection::check_credentials(const std::shared_ptr<const wire::tls_context>& current) {
  if (phase_ == phase::closed) return;
  std::string why;
  if (current) why = channel_->recheck(current);
  else if (phase_ == phase::streaming && is_privileged_ && !may_post())
    why = "its token has been replaced";
  if (why.empty()) return;
  home_.tell(peer_ + " was disconnected: " + why);
  close();
}

// ---- TLS

void connection::secure() {
  channel_->secure(home_.tls_now(), false, {}, [me = shared_from_this()](error_code failed) {
    if (me->phase_ == phase::closed) return;
    const bool in_the_open = failed == boost::system::errc::wrong_protocol_type;
    if (failed && !in_the_open && me->channel_->why().empty()) return me->close();
    if (!failed) {
      me->certificate_ = me->channel_->peer();
      return me->read();
    }
    const bool is_mutual = me->home_.options.tls.has_value();
    if (is_mutual)
      me->home_.tell(me->peer_ + " was refused: " +
                     (in_the_open ? "it does not speak TLS" : me->channel_->why()));
    me->request_began_ = clock::now();
    if (in_the_open)
      return me->refuse(
          400, "this port speaks TLS",
          is_mutual ? "use https with a client certificate of the cluster" : "use https or wss");
    me->home_.counted.refused.fetch_add(1, std::memory_order_relaxed);
    me->drain();
  });
}

// ---- reading

void connection::expect_request(milliseconds within) {
  phase_ = phase::waiting;
  since_ = clock::now();
  deadline_ = since_ + within;
  is_privileged_ = false;
  continued_ = false;
  with_body_ = true;
  reader_.restart();
}

void connection::read() {
  const std::size_t room = buffer_.max_size() - buffer_.size();
  if (room == 0) return refuse(400, "invalid HTTP/1.1 request: a line is too long", {});
  count_buffers();
  channel_->read(buffer_.prepare(std::min(room, most_read)),
                 [me = shared_from_this()](error_code failed, std::size_t n) {
                   if (me->phase_ == phase::closed) return;
                   if (me->timed_out_)
                     return me->refuse(408, "the request was not complete in time",
                                       "send the whole request without pauses");
                   if (failed) return me->close();
                   me->buffer_.commit(n);
                   me->parse();
                 });
}

/// RFC 9112, 2.2. Returns false if the request line has not begun yet.
bool connection::skip_empty_lines() {
  for (;;) {
    const std::string_view text = view_of(buffer_);
    if (!text.starts_with("\r\n")) return !text.empty() && text != "\r";
    buffer_.consume(2);
  }
}

/// Returns false, having refused the request, if the body cannot be decoded (RFC 9112, 6.1, 6.3).
bool connection::accept_header() {
  const request_head& head = reader_.head();
  keep_ = head.keeps_alive();
  chunked_ = head.is_1_1();
  const std::size_t codings = head.count(bhttp::field::transfer_encoding);
  if (codings == 0) return true;
  const std::string last = small_letters(head.last(bhttp::field::transfer_encoding));
  const bool framed = chunked_ && reader_.is_chunked() && last.ends_with("chunked");
  if (framed && last == "chunked" && codings == 1) return true;
  refuse(framed ? 501 : 400, "unsupported Transfer-Encoding",
         "send Content-Length, or use HTTP/1.1 with chunked as the only coding");
  return false;
}

void connection::parse() {
  need_tick();
  if (phase_ == phase::waiting) {
    if (!skip_empty_lines()) return read();
    phase_ = phase::reading;
    request_began_ = clock::now();
    deadline_ = request_began_ + limits().request_deadline;
  }
  while (buffer_.size() > 0 && !reader_.is_done()) {
    const bool had_head = reader_.has_head();
    error_code failed;
    buffer_.consume(reader_.feed(view_of(buffer_), failed));
    with_body_ = reader_.head().method() != "HEAD";
    if (failed == bhttp::error::need_more) break;
    if (failed == bhttp::error::header_limit)
      return refuse(431, "the request's header is too large",
                    "at most " + std::to_string(limits().header_bytes) + " bytes");
    if (failed == bhttp::error::body_limit)
      return refuse(413, "the request's body is too large",
                    "at most " + std::to_string(limits().body_bytes) + " bytes");
    if (failed)
      return refuse(400, "invalid HTTP/1.1 request: " + failed.message(),
                    home_.tls ? "" : "this port speaks plain HTTP");
    if (!had_head && reader_.has_head() && !accept_header()) return;
    if (reader_.has_head() && is_surplus_) return refuse_surplus();
  }
  if (reader_.is_done()) handle_request();
  else continue_reading();
}

void connection::continue_reading() {
  // RFC 9110, 10.1.1: the expectation is ignored in an HTTP/1.0 request.
  const bool expects_continue =
      !continued_ && reader_.has_head() && reader_.head().is_1_1() &&
      small_letters(reader_.head().first(bhttp::field::expect)) == "100-continue";
  if (!expects_continue) return read();
  continued_ = true;
  const auto until = deadline_;
  static constexpr std::string_view continue_response = "HTTP/1.1 100 Continue\r\n\r\n";
  write(continue_response, {}, [this] { read(); });
  deadline_ = until;  // the deadline covers the whole request
}

// ---- answering

/// Returns the refusal, if any. An absolute target is first reduced to its path and query, and its
/// authority replaces the Host header (RFC 9112, 3.2.2); both must pass the Host check.
std::optional<response> connection::validate_request() {
  if (auto no = check_host()) return no;
  if (const auto absolute = split_absolute_target(reader_.head().target())) {
    reader_.head().retarget(absolute->authority, absolute->origin_form);
    if (auto no = check_host()) return no;
  }
  return check_method();
}

std::optional<response> connection::check_host() const {
  const auto hosts = reader_.head().count(bhttp::field::host);
  if (hosts > 1 || (hosts == 0 && reader_.head().is_1_1()))
    return refusal(400, "the request needs one Host header");
  const std::string_view host = reader_.head().first(bhttp::field::host);
  if (!is_authority(host)) return refusal(400, "invalid Host header", "send host or host:port");
  if (home_.options.for_anyone) return std::nullopt;
  const bool open_to_this_machine = !home_.options.token && !home_.tls && home_.loopback;
  if (open_to_this_machine && hosts == 1 && !names_loopback(host))
    return refusal(403, "the Host header names '" + std::string{host.substr(0, 256)} + "'",
                   "without a token, this server accepts only localhost or a loopback address such "
                   "as 127.0.0.1, so that pages of other sites cannot reach it");
  return std::nullopt;
}

std::optional<response> connection::check_method() const {
  if (home_.options.for_anyone) return std::nullopt;
  const request_head& head = reader_.head();
  const std::string_view method = head.method();
  if (method != "GET" && method != "HEAD" && method != "POST") {
    response no = refusal(405, "the method " + std::string{method.substr(0, 32)} + " is not served",
                          "use GET, HEAD or POST");
    no.headers.emplace_back("Allow", "GET, HEAD, POST");
    return no;
  }
  // A cross-origin form or script can send a POST without a preflight, but not with this content
  // type and not without an Origin header.
  if (method == "POST") {
    const std::string_view origin = head.first(bhttp::field::origin);
    const std::string_view host = head.first(bhttp::field::host);
    if (!origin.empty() && origin != (home_.tls ? "https://" : "http://") + std::string{host})
      return refusal(403, "a page of another site may not do this",
                     "the Origin header differs from the Host header");
    const std::string_view type = head.first(bhttp::field::content_type);
    if (type != "application/json" && !type.starts_with("application/json;"))
      return refusal(415, "the body of a POST has to be JSON",
                     "send Content-Type: application/json");
  }
  return std::nullopt;
}

bool connection::may_post() const {
  const bool knows_token = home_.accepts_token(reader_.head().first(bhttp::field::authorization));
  if (!home_.tls) return home_.options.token ? knows_token : from_this_machine_;
  const auto& admins = home_.options.admins;
  return knows_token || std::any_of(admins.begin(), admins.end(), [this](const auto& one) {
           return wire::same_name(one, certificate_);
         });
}

void connection::handle_request() {
  std::string body = reader_.take_body();
  count_buffers();
  const request_head& head = reader_.head();
  const bool keep = keep_, with_body = with_body_;
  const auto refuse_this = [&](response no) {
    count_refusal(no);
    respond(adapted(std::move(no)), keep, with_body);
  };
  if (auto no = validate_request()) return refuse_this(std::move(*no));
  // RFC 9110, 9.3.7: this asks about the server, not about any resource of the handler.
  if (head.method() == "OPTIONS" && head.target() == "*")
    return respond({.content_type = ""}, keep);

  std::string why;
  const std::string_view text = head.target();
  auto where = parse_target(text, why, home_.options.for_anyone);
  if (!where) return refuse_this(refusal(400, why, "see RFC 3986"));

  request asked = head.to_request();
  asked.target = text;
  asked.path = std::move(where->path);
  asked.query = std::move(where->query);
  asked.body = std::move(body);
  asked.peer = peer_;
  asked.certificate = certificate_;
  asked.is_encrypted = channel_->is_encrypted();
  if (!home_.options.for_anyone) {
    is_privileged_ = may_post();
    asked.read_only = !is_privileged_ && home_.tls && asked.method != "POST";
    asked.authorised = is_privileged_ || asked.read_only;
  }

  home_.counted.requests.fetch_add(1, std::memory_order_relaxed);
  if (home_.options.at_once && home_.options.at_once(asked))
    return respond(home_.answer(asked), keep, with_body);
  if (home_.handle_later) hand_over_for_later(std::move(asked));
  else hand_over(std::move(asked), keep, with_body);
}

void connection::hand_over_for_later(request asked) {
  at_work(true);
  if (home_.ending) {
    const auto traits = detail::request_traits::of(asked);
    if (!traits.is_event_source) return refuse(503, "the service is stopping", {});
    return respond(origin_policy{}.finish_refusal(traits, {.status = 503}, false), false,
                   with_body_);
  }
  phase_ = phase::handling;
  deadline_ = clock::now() + home_.options.answer_within;
  way_back back;
  back.office_ = home_.office;
  back.to_ = weak_from_this();
  back.number_ = ++number_;
  home_.handle_later(std::move(asked), std::move(back));
}

void connection::respond_later(std::uint64_t number, response answer) {
  if (phase_ == phase::handling && number == number_) respond(std::move(answer), keep_, with_body_);
}

bool way_back::wanted() const noexcept {
  std::lock_guard lock{office_->guard};
  return office_->context && !to_.expired();
}

void way_back::operator()(response answer) const {
  std::lock_guard lock{office_->guard};
  if (!office_->context) return;
  asio::post(*office_->context, [to = to_, n = number_, answer = std::move(answer)]() mutable {
    if (const auto client = to.lock()) client->respond_later(n, std::move(answer));
  });
}

/// The handler may block; other connections are served meanwhile.
void connection::hand_over(request asked, bool keep, bool with_body) {
  phase_ = phase::handling;
  deadline_ = clock::time_point::max();
  asio::post(*home_.handling, [me = shared_from_this(), asked = std::move(asked), keep,
                               with_body]() mutable {
    response answer =
        me->home_.ending ? refusal(503, "this node is stopping") : me->home_.answer(asked);
    // Move the connection too, because it must be destroyed on the I/O thread.
    auto& back = me->home_.context;
    asio::post(back, [me = std::move(me), answer = std::move(answer), keep, with_body]() mutable {
      me->respond(std::move(answer), keep, with_body);
    });
  });
}

void connection::refuse(unsigned status, std::string_view error, std::string_view hint) {
  if (is_surplus_) return refuse_surplus();
  response refused = refusal(status, error, hint);
  count_refusal(refused);
  respond(adapted(std::move(refused)), false, with_body_);
}

void connection::refuse_surplus() { respond(adapted(too_many_connections()), false, with_body_); }

response connection::adapted(response refused) const {
  if (!home_.options.adapt_refusal) return refused;
  return home_.options.adapt_refusal(reader_.head().to_request(), std::move(refused));
}

void connection::count_refusal(const response& with) const {
  home_.counted.refused.fetch_add(1, std::memory_order_relaxed);
  if (!home_.options.on_refused) return;
  const request_head& head = reader_.head();
  home_.options.on_refused({.method = std::string{head.method()},
                            .path = {},
                            .peer = peer_,
                            .certificate = certificate_,
                            .target = std::string{head.target()}},
                           with);
}

void connection::respond(response answer, bool keep, bool with_body) {
  if (phase_ == phase::closed) {  // by `check_credentials`, while the handler ran
    if (answer.records) answer.records->detach();
    return answer.afterwards ? answer.afterwards() : void();
  }
  phase_ = phase::responding;
  since_ = clock::now();
  timed_out_ = false;
  afterwards_ = std::exchange(answer.afterwards, nullptr);
  if (answer.status == 101 && answer.records && answer.records->link_)
    return upgrade(std::move(answer.records));
  if (answer.status < 200 || answer.status > 999) {
    if (answer.records) answer.records->end();
    answer = adapted(
        refusal(500, "the handler returned the invalid status " + std::to_string(answer.status)));
  }
  report_response(reported_status(answer));
  const bool has_content = allows_content(answer.status), streamed = has_content && answer.records;
  if (!has_content) answer.body.clear();
  if (answer.records && !(with_body && has_content)) std::exchange(answer.records, nullptr)->end();
  keep_ = keep && !answer.records && !home_.ending;
  head_.clear();
  append_head(head_, answer, {.streamed = streamed, .chunked = chunked_, .keep_alive = keep_},
              std::time(nullptr));
  records_ = std::move(answer.records);

  if (records_) {
    body_ = std::move(answer.body);
    return begin_stream();
  }
  if (with_body && answer.body.size() <= 1'024) head_ += answer.body;
  else if (with_body) body_ = std::move(answer.body);
  write(head_, body_, [this] { on_written(); });
}

void connection::report_response(unsigned status) const {
  if (home_.options.on_response && !is_surplus_)
    home_.options.on_response(status, clock::now() - request_began_);
}

template <class Then>
void connection::write(std::string_view first, std::string_view second, Then then) {
  need_tick();
  count_buffers();
  writing_ = true;
  deadline_ = clock::now() + limits().write_deadline;
  const std::string_view now = second.substr(0, most_written), rest = second.substr(now.size());
  channel_->write({asio::buffer(first.data(), first.size()), asio::buffer(now.data(), now.size())},
                  [me = shared_from_this(), then, rest](error_code failed, std::size_t) {
                    me->writing_ = false;
                    if (me->phase_ == phase::closed) return;
                    if (failed) return me->close();
                    me->last_written_ = clock::now();
                    if (!rest.empty()) return me->write({}, rest, then);
                    then();
                  });
}

void connection::at_work(bool now) noexcept {
  if (busy_ == now) return;
  busy_ = now;
  home_.at_work += now ? 1 : -1;
}

/// Whether the client disconnected while its request was being handled.
bool connection::has_left() {
  // An unread closing alert hides the end from `recv`.
  if (channel_->is_encrypted()) return channel_->has_peer_closed();
  char one = 0;
  const auto got =
      ::recv(channel_->socket().native_handle(), &one, 1, MSG_PEEK | MSG_DONTWAIT | MSG_NOSIGNAL);
  return got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR);
}

void connection::on_written() {
  at_work(false);
  std::string{}.swap(body_);  // an assignment would keep its memory
  count_buffers();
  if (auto f = std::exchange(afterwards_, nullptr)) f();
  if (phase_ == phase::closed) return;
  if (!keep_ || home_.ending) return drain();
  expect_request(limits().idle);
  if (buffer_.size() > 0) parse();  // a pipelined request is already buffered
  else read();
}

/// Discards input until the client closes, pauses, or reaches its request's deadline. Closing with
/// unread input resets the connection, and a client that is still sending then misses the response.
void connection::drain() {
  need_tick();
  const auto now = clock::now();
  if (phase_ != phase::draining) {
    phase_ = phase::draining;
    deadline_ = now + drain_time;
    channel_->finish();
  }
  const auto request_end = request_began_ + limits().request_deadline;
  deadline_ = std::max(deadline_, std::min(now + drain_time, request_end));
  channel_->socket().async_read_some(asio::buffer(scratch_),
                                     [me = shared_from_this()](error_code failed, std::size_t) {
                                       if (me->phase_ == phase::closed) return;
                                       if (failed) me->close();
                                       else me->drain();
                                     });
}

// ---- streaming

void connection::end_stream() {
  if (phase_ == phase::streaming) records_->end();
  if (phase_ == phase::upgraded) session_->leave();
}

void connection::attach_stream(std::function<void()> wake) {
  buffers_->attach(records_);
  records_->attach(limits().stream_bytes, buffers_, std::move(wake));
}

void connection::upgrade(std::shared_ptr<stream> lines) {
  if (buffer_.size() > 0)  // RFC 6455, 4.1
    return refuse(400, "data has arrived before the end of the WebSocket handshake",
                  "wait for the response");
  phase_ = phase::upgraded;
  report_response(101);
  records_ = std::move(lines);
  session_ = websocket_session::accept(channel_, reader_.head(), records_, buffers_, limits(),
                                       [weak = weak_from_this()] {
                                         if (const auto me = weak.lock()) me->close();
                                       });
  session_->on_change = [weak = weak_from_this()] {
    if (const auto me = weak.lock()) me->need_tick();
  };
  attach_stream([&at = home_.context, weak = std::weak_ptr{session_}] {
    asio::post(at, [weak] {
      const auto session = weak.lock();
      if (session) session->on_change();
      if (session) session->flush();
    });
  });
  reader_.restart();
  buffer_.shrink_to_fit();
  count_buffers();
  if (home_.ending) session_->leave();
}

void connection::begin_stream() {
  phase_ = phase::streaming;
  if (home_.ending) records_->end();
  attach_stream([&at = home_.context, weak = weak_from_this()] {
    asio::post(at, [weak] {
      const auto me = weak.lock();
      if (me) me->need_tick();
      if (me && me->phase_ == phase::streaming && !me->writing_) me->write_stream();
    });
  });
  watch_for_end();
  write(head_, {}, [this] {
    if (body_.empty()) return write_stream();
    write_records(std::exchange(body_, {}), false);
  });
}

void connection::write_stream() {
  records_->written();
  std::string records = records_->take();
  const bool last = records_->at_end();
  if (records.empty() && !last) {
    deadline_ = clock::time_point::max();
    return;
  }
  write_records(std::move(records), last);
}

void connection::write_records(std::string records, bool last) {
  char size[24] = "";
  if (chunked_ && !records.empty()) {
    std::snprintf(size, sizeof size, "%zx\r\n", records.size());
    records += "\r\n";
  }
  head_ = size;
  body_ = std::move(records);
  if (last && chunked_) body_ += "0\r\n\r\n";
  write(head_, body_, [this, last] {
    std::string{}.swap(body_);
    count_buffers();
    if (!last) return write_stream();
    records_->detach();
    at_work(false);
    if (auto f = std::exchange(afterwards_, nullptr)) f();
    drain();
  });
}

/// A streaming client sends nothing more; reading detects its disconnect.
void connection::watch_for_end() {
  channel_->read(asio::buffer(scratch_),
                 [me = shared_from_this()](error_code failed, std::size_t n) {
                   if (me->phase_ != phase::streaming) return;
                   me->stream_input_ += n;
                   if (failed || me->stream_input_ > max_stream_input) me->close();
                   else me->watch_for_end();
                 });
}

}  // namespace coppice::http
