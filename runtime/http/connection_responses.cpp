// SPDX-License-Identifier: BSD-3-Clause
// A connection's way from the handler's response to its last byte.
#include <coppice/runtime/http/connection_private.hpp>
#include <coppice/runtime/http/error_status_private.hpp>
#include <coppice/runtime/http/message_private.hpp>

#include <algorithm>
#include <array>
#include <cstdio>
#include <ctime>
#include <utility>

namespace coppice::http {

// ---- from the handler ---------------------------------------------------------------------------

bool way_back::wanted() const noexcept { return !to_.expired(); }

void way_back::operator()(response answer) const {
  if (const auto client = to_.lock()) client->deliver(number_, answer);
  detail::unread_reply<response>::discard(answer);
}

/// The response is formatted and written in a task of its own, and so outside a listener's actor.
void connection::deliver(std::uint64_t number, response& answer) {
  // A refusal is better for the client and for others than a later reset.
  constexpr std::size_t taken_by_kernel = std::size_t{128} * 1024;
  const bool is_large = answer.body.size() > taken_by_kernel && !answer.records;
  const bool lacks_memory = is_large && !buffers_->make_room(answer.body.size());
  if (lacks_memory) std::string{}.swap(answer.body);
  const std::lock_guard lock{inbox_.mutex};
  if (inbox_.is_closed || number != inbox_.awaited) return;
  if (is_large) buffers_->set(connection_buffers::part::reply, answer.body.size());
  inbox_.lacks_memory = lacks_memory;
  inbox_.awaited = 0;
  inbox_.reply = std::move(answer);
  inbox_.has_reply = true;
  wake(lock);
}

/// Responds if the handler has. `gives_up`: a later response is discarded.
bool connection::take_reply(bool gives_up) {
  {
    const std::lock_guard lock{inbox_.mutex};
    if (gives_up) inbox_.awaited = 0;
    if (!inbox_.has_reply.exchange(false)) return false;
  }
  // No other thread touches the reply before the next request is handed over.
  buffers_->set(connection_buffers::part::reply, 0);
  if (inbox_.lacks_memory) refuse_for_memory(*inbox_.reply);
  respond(std::move(*inbox_.reply), keep_);
  inbox_.reply.reset();
  return true;
}

/// For a handler that has run on the server's second thread.
void connection::on_handled(response answer) {
  bool is_open = false;
  turn([&] {
    is_open = true;
    respond(std::move(answer), keep_);
  });
  if (is_open) return;
  if (answer.records) answer.records->detach();
  if (answer.afterwards) answer.afterwards();
}

// ---- refusals -----------------------------------------------------------------------------------

void connection::refuse(unsigned status, std::string_view error, std::string_view hint) {
  if (is_surplus_) return refuse_surplus();
  response refused = refusal(status, error, hint);
  count_refusal(refused);
  respond(adapted(std::move(refused)), false);
}

void connection::refuse_surplus() { respond(adapted(too_many_connections()), false); }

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

// ---- writing ------------------------------------------------------------------------------------

void connection::respond(response&& answer, bool keep) {
  phase_ = phase::responding;
  since_ = clock::now();
  afterwards_ = std::exchange(answer.afterwards, nullptr);
  if (answer.status == 101 && answer.records && answer.records->link_)
    return upgrade(std::move(answer.records));
  if (answer.status < 200 || answer.status > 999) {
    if (answer.records) answer.records->end();
    answer = adapted(
        refusal(500, "the handler returned the invalid status " + std::to_string(answer.status)));
  }
  home_.note_activity(since_);
  report_response(reported_status(answer), since_);
  const bool has_content = allows_content(answer.status), streamed = has_content && answer.records;
  if (!has_content) answer.body.clear();
  if (answer.records && !(with_body_ && has_content)) std::exchange(answer.records, nullptr)->end();
  keep_ = keep && !answer.records && home_.keeps_connections();
  append_head(socket_->output(), answer,
              {.streamed = streamed, .chunked = chunked_, .keep_alive = keep_}, std::time(nullptr));
  begin_write(since_);
  records_ = std::move(answer.records);
  if (!records_) return socket_->add_body(with_body_ ? std::move(answer.body) : std::string{});
  phase_ = phase::streaming;
  if (home_.ending) cut_stream();
  attach_stream();
  write_records(std::move(answer.body), false);
}

void connection::refuse_for_memory(response& answer) const {
  const error_status why = no_memory_for_response(is_read_method(reader_.head().method()));
  response refused = adapted(why.complete(refusal(why.status, why.message, why.hint)));
  refused.afterwards = std::move(answer.afterwards);
  answer = std::move(refused);
}

void connection::report_response(unsigned status, clock::time_point now) const {
  if (home_.options.on_response && !is_surplus_)
    home_.options.on_response(status, now - request_began_);
}

void connection::begin_write(clock::time_point now) {
  writing_ = true;
  deadline_ = clock::time_point::max();
  progress_.start(now);
}

void connection::on_written() {
  writing_ = false;
  at_work(false);
  if (!afterwards_) return after_response();
  phase_ = phase::following_up;
  deadline_ = clock::time_point::max();
  home_.follow_up([me = shared_from_this(), call = std::exchange(afterwards_, nullptr)] {
    call();
    me->has_followed_up_ = true;
    me->wake();
  });
}

void connection::after_response() {
  if (keep_ && !home_.refuses_requests) expect_request(limits().idle);
  else drain();
}

/// Discards input until the client closes, pauses, or reaches its request's deadline. Closing with
/// unread input resets the connection, and a client that is still sending then misses the response.
void connection::drain() {
  phase_ = phase::draining;
  deadline_ = clock::now() + drain_time;
  socket_->finish();
}

bool connection::discard_input() {
  if (!socket_->discard()) return false;
  const auto request_end = request_began_ + limits().request_deadline;
  deadline_ = std::max(deadline_, std::min(clock::now() + drain_time, request_end));
  if (socket_->is_drained()) close();
  return true;
}

// ---- streams ------------------------------------------------------------------------------------

void connection::attach_stream() {
  buffers_->attach(records_);
  // The connection detaches the stream before it ends.
  records_->attach(limits().stream_bytes, home_.budget ? detail::spare_output_bytes : 0, buffers_,
                   [this] { wake(); });
  if (records_->wants_disconnect()) wake();
}

void connection::upgrade(std::shared_ptr<stream> lines) {
  if (!socket_->input().empty()) {  // RFC 6455, 4.1
    lines->abandon();
    return refuse(400, "data has arrived before the end of the WebSocket handshake",
                  "wait for the response");
  }
  phase_ = phase::upgraded;
  report_response(101, since_);
  records_ = std::move(lines);
  session_ = websocket_session::accept({*socket_, *records_, *buffers_, home_.network->io()},
                                       reader_.head(), limits());
  attach_stream();
  reader_.restart();
  if (home_.ending) session_->leave();
}

/// The client of an event stream reconnects after any end. Others must not take a part for the
/// whole.
void connection::cut_stream() {
  if (records_->interrupt() && records_->format() != stream_format::event_stream)
    is_stream_cut_ = true;
}

void connection::keep_stream_alive() {
  // A router keeps only a weak pointer, and ends its streams itself.
  if (records_.use_count() == 1 && !records_->link_) return cut_stream();
  // Only a write detects a peer that has disappeared silently.
  write_records(records_->format() == stream_format::event_stream ? ":\n\n" : "\n", false);
}

bool connection::continue_stream() {
  // A streaming client sends nothing more; reading detects its disconnect.
  constexpr std::size_t max_stream_input = std::size_t{1024} * 1024;
  socket_->receive();
  stream_input_ += socket_->input().size();
  socket_->input().consume(socket_->input().size());
  if (socket_->state() != client_socket::input_state::open || stream_input_ > max_stream_input)
    close();
  if (phase_ == phase::closed || !socket_->is_sent()) return false;
  // The reset that marks its end would discard what the kernel still holds.
  const bool ends_with_reset = is_last_write_ && is_stream_cut_ && !chunked_;
  if (ends_with_reset && !socket_->plain().is_delivered()) return false;
  if (std::exchange(writing_, false)) last_written_ = clock::now();
  if (is_last_write_) {
    records_->detach();
    if (ends_with_reset) close();
    else on_written();
    return true;
  }
  records_->written();
  std::string records = records_->take();
  const bool last = records_->at_end();
  if (last && records_->is_incomplete()) is_stream_cut_ = true;
  if (records.empty() && !last) return false;
  write_records(std::move(records), last);
  return true;
}

void connection::write_records(std::string records, bool last) {
  if (chunked_ && !records.empty()) {
    std::array<char, 24> size{};
    std::snprintf(size.data(), size.size(), "%zx\r\n", records.size());
    socket_->output() += size.data();
    records += "\r\n";
  }
  if (last && chunked_ && !is_stream_cut_) records += "0\r\n\r\n";
  socket_->add_body(std::move(records));
  is_last_write_ = last;
  begin_write(clock::now());
}

}  // namespace coppice::http
