// SPDX-License-Identifier: BSD-3-Clause
// A connection's way from the first byte of a request to its handler.
#include <coppice/runtime/http/connection_private.hpp>
#include <coppice/runtime/http/detail/request_traits.hpp>
#include <coppice/runtime/http/message_private.hpp>
#include <coppice/runtime/http/origin_policy_private.hpp>
#include <coppice/runtime/http/target_private.hpp>
#include <coppice/runtime/http/text_private.hpp>
#include <coppice/runtime/wire/handshake.hpp>

#include <algorithm>
#include <utility>

#include <boost/asio/post.hpp>
#include <boost/beast/http/error.hpp>

namespace coppice::http {

namespace bhttp = boost::beast::http;

// ---- reading ------------------------------------------------------------------------------------

void connection::expect_request(std::chrono::milliseconds within) {
  phase_ = phase::waiting;
  since_ = clock::now();
  deadline_ = since_ + within;
  is_privileged_ = false;
  continued_ = false;
  with_body_ = true;
  has_new_input_ = !socket_->input().empty();  // a pipelined request
  reader_.restart();
}

bool connection::read_request() {
  if (std::exchange(has_new_input_, false)) {
    parse();
    return true;
  }
  switch (socket_->state()) {
    case client_socket::input_state::open:
      has_new_input_ = socket_->receive();
      if (socket_->tls() && certificate_.empty() && socket_->tls()->is_established())
        certificate_ = socket_->tls()->peer_name();
      return has_new_input_;
    case client_socket::input_state::ended: close(); break;
    case client_socket::input_state::not_tls:
    case client_socket::input_state::tls_refused: refuse_handshake(); break;
  }
  return true;
}

void connection::refuse_handshake() {
  const bool is_mutual = home_.options.tls.has_value();
  if (is_mutual)
    home_.tell(peer_ + " was refused: " +
               (socket_->tls() ? socket_->tls()->why() : "it does not speak TLS"));
  request_began_ = clock::now();
  if (!socket_->tls())
    return refuse(
        400, "this port speaks TLS",
        is_mutual ? "use https with a client certificate of the cluster" : "use https or wss");
  home_.counted.refused.fetch_add(1, std::memory_order_relaxed);
  drain();
}

/// RFC 9112, 2.2. Returns false if the request line has not begun yet.
bool connection::skip_empty_lines() {
  for (;;) {
    const std::string_view text = socket_->input().view();
    if (!text.starts_with("\r\n")) return !text.empty() && text != "\r";
    socket_->input().consume(2);
  }
}

/// Returns false, having refused the request, if the body cannot be decoded (RFC 9112, 6.1, 6.3).
bool connection::accept_header() {
  const request_head& head = reader_.head();
  keep_ = head.keeps_alive();
  chunked_ = head.is_1_1();
  const std::size_t codings = head.count(bhttp::field::transfer_encoding);
  if (codings == 0) return true;
  const std::string last = detail::in_small_letters(head.last(bhttp::field::transfer_encoding));
  const bool framed = chunked_ && reader_.is_chunked() && last.ends_with("chunked");
  if (framed && last == "chunked" && codings == 1) return true;
  refuse(framed ? 501 : 400, "unsupported Transfer-Encoding",
         "send Content-Length, or use HTTP/1.1 with chunked as the only coding");
  return false;
}

void connection::parse() {
  if (phase_ == phase::waiting) {
    if (!skip_empty_lines()) return;
    phase_ = phase::reading;
    request_began_ = clock::now();
    deadline_ = request_began_ + limits().request_deadline;
  }
  const std::string_view input = socket_->input().view();
  std::size_t used = 0;
  while (used < input.size() && !reader_.is_done()) {
    const bool had_head = reader_.has_head();
    request_reader::error_code failed;
    used += reader_.feed(input.substr(used), failed);
    with_body_ = reader_.head().method() != "HEAD";
    if (failed == bhttp::error::need_more) break;
    if (failed == bhttp::error::header_limit && reader_.head().method().empty() &&
        input.substr(0, limits().header_bytes).find('\n') == input.npos)
      return refuse(414, "the request's target is too long",
                    "at most " + std::to_string(limits().header_bytes) + " bytes with all headers");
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
  socket_->input().consume(used);
  if (reader_.is_done()) handle_request();
  else continue_reading();
}

void connection::continue_reading() {
  if (socket_->input().size() >= limits().header_bytes + limits().body_bytes)
    return refuse(400, "invalid HTTP/1.1 request: a line is too long", {});
  // RFC 9110, 10.1.1: the expectation is ignored in an HTTP/1.0 request.
  if (continued_ || !reader_.has_head() || !reader_.head().is_1_1()) return;
  continued_ = true;
  if (detail::in_small_letters(reader_.head().first(bhttp::field::expect)) == "100-continue")
    socket_->output() += "HTTP/1.1 100 Continue\r\n\r\n";
}

// ---- checking -----------------------------------------------------------------------------------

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
  const bool open_to_this_machine =
      (!home_.options.token || home_.options.allows_reading) && !home_.tls && home_.loopback;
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

// ---- handing over -------------------------------------------------------------------------------

void connection::handle_request() {
  std::string body = reader_.take_body();
  const request_head& head = reader_.head();
  const auto refuse_this = [&](response no) {
    count_refusal(no);
    respond(adapted(std::move(no)), keep_);
  };
  if (auto no = validate_request()) return refuse_this(std::move(*no));
  // RFC 9110, 9.3.7: this asks about the server, not about any resource of the handler.
  if (head.method() == "OPTIONS" && head.target() == "*")
    return respond({.content_type = ""}, keep_);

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
  asked.is_encrypted = socket_->tls() != nullptr;
  if (!home_.options.for_anyone) {
    is_privileged_ = may_post();
    const bool may_read = home_.tls || (home_.options.allows_reading && from_this_machine_);
    asked.read_only = !is_privileged_ && may_read && asked.method != "POST";
    asked.authorised = is_privileged_ || asked.read_only;
  }

  home_.counted.requests.fetch_add(1, std::memory_order_relaxed);
  if (home_.options.at_once && home_.options.at_once(asked))
    return respond(home_.answer(asked), keep_);
  if (home_.handle_later) hand_over_for_later(std::move(asked));
  else hand_over(std::move(asked));
}

void connection::hand_over_for_later(request&& asked) {
  at_work(true);
  if (home_.refuses_requests) {
    const auto traits = detail::request_traits::of(asked);
    if (!traits.is_event_source) return refuse(503, "the service is stopping", {});
    return respond(origin_policy{}.finish_refusal(traits, {.status = 503}, false), false);
  }
  phase_ = phase::handling;
  departure_check_ = departure_check::at_each_tick;  // most requests end before the first one
  deadline_ = clock::now() + home_.options.answer_within;
  way_back back;
  back.to_ = weak_from_this();
  back.number_ = ++number_;
  {
    const std::lock_guard lock{inbox_.mutex};
    inbox_.awaited = number_;
  }
  home_.handle_later(std::move(asked), std::move(back));
}

/// The handler may block; other connections are served meanwhile.
void connection::hand_over(request asked) {
  phase_ = phase::handling;
  deadline_ = clock::time_point::max();
  boost::asio::post(*home_.handling, [me = shared_from_this(), asked = std::move(asked)] {
    server::implementation& home = me->home_;
    response answer = home.ending ? refusal(503, "this node is stopping") : home.answer(asked);
    boost::asio::post(home.network->io(), [me, answer = std::move(answer)]() mutable {
      me->on_handled(std::move(answer));
    });
  });
}

}  // namespace coppice::http
