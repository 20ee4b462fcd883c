// SPDX-License-Identifier: BSD-3-Clause
// A connection's turns, its deadlines and its end.
#include <coppice/runtime/http/connection_private.hpp>

#include <algorithm>
#include <utility>

#include <boost/asio/ip/address.hpp>

namespace coppice::http {

namespace {

/// How long a client above the connection limit may take to send its header.
constexpr std::chrono::milliseconds surplus_time{250};

/// `peer`: `address:port`, as in a URL.
bool is_loopback_peer(std::string_view peer) {
  peer = peer.substr(0, peer.rfind(':'));
  if (peer.starts_with('[')) peer = peer.substr(1, peer.size() - 2);
  boost::system::error_code failed;
  const auto address = boost::asio::ip::make_address(std::string{peer}, failed);
  return !failed && address.is_loopback();
}

}  // namespace

connection::connection(server::implementation& home, unique_fd socket, std::string peer,
                       bool is_surplus)
    : home_(home),
      is_surplus_(is_surplus),
      peer_(std::move(peer)),
      from_this_machine_(is_loopback_peer(peer_)),
      socket_(std::in_place, std::move(socket), peer_, home.network->poller(),
              home.tls ? home.tls_now() : nullptr),
      reader_(limits().header_bytes, limits().body_bytes) {
  // Without a budget, output is no better counted here than in the kernel.
  if (!home.budget || home.ending) socket_->plain().widen_send_buffer();
}

void connection::begin() {
  turn([this] {
    alarm_ = home_.open.add(shared_from_this());
    if (!is_surplus_) ++home_.admitted;
    buffers_ = std::make_shared<connection_buffers>(home_.budget, [weak = weak_from_this()] {
      if (const auto me = weak.lock()) me->wake();
    });
    expect_request(is_surplus_ ? surplus_time : limits().request_deadline);
    home_.note_activity(since_);
    if (is_surplus_) phase_ = phase::reading;  // so that a silent client gets a response too
  });
}

// ---- turns --------------------------------------------------------------------------------------

void connection::wake() {
  if (!inbox_.is_posted) wake(std::lock_guard{inbox_.mutex});
}

void connection::wake(const std::lock_guard<std::mutex>& /*inbox_lock*/) {
  if (!inbox_.is_closed && !inbox_.is_posted.exchange(true))
    home_.network->poller().post({shared_from_this(), detail::io_event::posted});
}

void connection::on_ready(detail::io_event what) {
  turn([&] {
    socket_->on_ready(what);
    if (what == detail::io_event::input && phase_ == phase::handling &&
        departure_check_ == departure_check::at_input)
      check_departure();
    if (what != detail::io_event::posted) return;
    inbox_.is_posted = false;
    if (buffers_->is_released() || (records_ && records_->wants_disconnect())) close();
    else if (phase_ == phase::upgraded) session_->flush();
  });
}

void connection::advance() {
  // A client's pipelined requests, or a fast stream, must not keep the thread.
  constexpr int max_steps = 32;
  int steps = 0;
  while (phase_ != phase::closed && steps < max_steps && step()) ++steps;
  if (phase_ == phase::closed) return;
  if (steps == max_steps) wake();
  count_buffers();
  // A head arrives at once, so a stop waits for its rest only as for the next request.
  if (phase_ == phase::reading) home_.note_activity(request_began_);
  set_partly_read(phase_ == phase::reading && reader_.has_head());
  socket_->wait(*this, wants_input());
  alarm_.set(next_tick());
}

/// False: nothing can be done before the next event.
bool connection::step() {
  if (!socket_->is_sent()) {
    count_buffers();
    socket_->send();
    if (phase_ == phase::streaming) records_->written_but(socket_->unsent_bytes());
  }
  // A WebSocket may still have to read the client's closing frame.
  if (socket_->is_broken() && phase_ != phase::upgraded && phase_ != phase::draining) close();
  switch (phase_) {
    case phase::waiting:
    case phase::reading: return read_request();
    case phase::handling: return inbox_.has_reply && take_reply(false);
    case phase::responding:
      if (!socket_->is_sent()) return false;
      on_written();
      return true;
    case phase::following_up:
      if (!has_followed_up_.exchange(false)) return false;
      after_response();
      return true;
    case phase::streaming: return continue_stream();
    case phase::upgraded:
      if (!session_->has_ended()) return session_->step();
      close();
      return false;
    case phase::draining: return discard_input();
    case phase::closed: break;
  }
  return false;
}

/// Before a connection is closed as idle or slow: busy workers may not have polled it yet.
void connection::read_now() {
  if (phase_ != phase::waiting && phase_ != phase::reading) return;
  socket_->on_ready(detail::io_event::input);
  advance();
}

bool connection::wants_input() const {
  if (phase_ == phase::upgraded) return session_->wants_input();
  if (phase_ == phase::handling) return departure_check_ == departure_check::at_input;
  return phase_ != phase::responding && phase_ != phase::following_up;
}

/// Leaves out the part of a request's body that is only reserved.
void connection::count_buffers(bool is_tick) {
  std::size_t bytes = socket_->buffered_bytes() + reader_.body_size();
  // Asking the kernel for each small request would cost a tenth of their rate.
  const bool is_small = bytes < detail::buffer_budget::unit_bytes && socket_->input().empty();
  if (is_tick || !is_small || buffers_->is_counted()) bytes += socket_->plain().bulk_input_bytes();
  buffers_->set(connection_buffers::part::messages, bytes);
  buffers_->set_pace(buffers_->is_counted() ? pace() : detail::pace::unknown);
  buffers_->enforce();
}

detail::pace connection::pace() const {
  if (phase_ == phase::upgraded) return session_->pace(clock::now());
  if (writing_) return progress_.current_pace();
  if (phase_ != phase::reading) return detail::pace::unknown;
  return detail::peer_progress::pace_of_input(clock::now() - socket_->last_received());
}

void connection::at_work(bool now) noexcept {
  if (busy_ == now) return;
  busy_ = now;
  home_.at_work += now ? 1 : -1;
}

void connection::set_partly_read(bool now) noexcept {
  if (std::exchange(is_partly_read_, now) != now) home_.partly_read += now ? 1 : -1;
}

// ---- deadlines ----------------------------------------------------------------------------------

connection::clock::time_point connection::next_tick() const {
  constexpr std::chrono::milliseconds pace_interval{500};
  if (!buffers_->is_counted() && !socket_->plain().has_large_receive_buffer())
    return next_deadline();
  return std::min(next_deadline(), clock::now() + pace_interval);
}

connection::clock::time_point connection::next_deadline() const {
  constexpr clock::time_point always{};
  if (phase_ == phase::upgraded) return session_->next_tick();
  if (writing_) return progress_.next_check();
  if (phase_ == phase::streaming) return last_written_ + limits().stream_pause;
  const bool polls = phase_ == phase::handling && home_.options.for_anyone &&
                     departure_check_ == departure_check::at_each_tick;
  return polls ? always : deadline_;
}

void connection::on_tick(clock::time_point now) {
  turn([&] {
    count_buffers(true);
    if (phase_ == phase::upgraded) return session_->on_tick(now);
    if (writing_) return check_progress(now);
    if (phase_ == phase::streaming) {
      if (now - last_written_ >= limits().stream_pause) keep_stream_alive();
      return;
    }
    if (phase_ == phase::handling) {
      // A response whose task no worker has run yet is in time.
      if (take_reply(now >= deadline_)) return;
      if (home_.options.for_anyone) check_departure();
    }
    if (now >= deadline_) read_now();
    if (now >= deadline_ && phase_ != phase::closed) time_out();
  });
}

void connection::check_progress(clock::time_point now) {
  progress_.on_checked(socket_->plain().acknowledged_bytes(), now);
  // A client that does not read must not delay a shutdown.
  const bool is_ending = phase_ == phase::streaming && home_.ending;
  if (!progress_.has_stalled_for(is_ending ? drain_time : limits().write_deadline)) return;
  // Busy workers may not have written what the client has long had room for.
  if (socket_->plain().is_delivered()) return;
  has_stalled_ = true;
  close();
}

/// A long request costs no system call while its client is silent.
void connection::check_departure() {
  if (has_left()) {
    report_response(0, clock::now());
    return close();
  }
  // Behind unread input, only polling finds the end.
  departure_check_ = !socket_->peek() ? departure_check::at_input
                     : socket_->tls() ? departure_check::at_each_tick
                                      : departure_check::never;
}

void connection::time_out() {
  if (phase_ == phase::draining) return close();
  if (!is_surplus_) home_.counted.timeouts.fetch_add(1, std::memory_order_relaxed);
  if (phase_ == phase::handling)
    return respond(adapted(refusal(504, "there was no answer in time")), keep_);
  if (phase_ == phase::reading)
    return refuse(408, "the request was not complete in time",
                  "send the whole request without pauses");
  if (home_.options.tls && certificate_.empty() && phase_ == phase::waiting)
    home_.tell(peer_ + " was refused: it did not complete its TLS handshake in time");
  close();
}

/// Whether the client disconnected while its request was being handled.
bool connection::has_left() const noexcept {
  const tcp::socket_transport& plain = socket_->plain();
  // An unread closing alert is no further request.
  return plain.has_peer_closed() && (socket_->tls() || !plain.has_unread_input());
}

// ---- closing ------------------------------------------------------------------------------------

/// Returns the server's reference to the connection.
std::shared_ptr<connection> connection::retire() {
  std::optional<response> unwanted;
  {
    const std::lock_guard lock{inbox_.mutex};
    inbox_.is_closed = true;
    unwanted.swap(inbox_.reply);
  }
  at_work(false);
  set_partly_read(false);
  if (unwanted) detail::unread_reply<response>::discard(*unwanted);
  if (records_) records_->detach();
  // A reset frees the kernel's buffer. Without chunks, only a reset shows that a body is
  // incomplete.
  const bool is_incomplete =
      records_ && !chunked_ && (writing_ || !is_last_write_ || is_stream_cut_);
  if (buffers_->is_released() || has_stalled_ || is_incomplete) socket_->plain().reset_on_close();
  if (buffers_->is_released()) home_.on_released(peer_);
  if (has_stalled_) home_.count_stalled(peer_);
  if (!is_surplus_) --home_.admitted;  // before the client can notice, and connect again
  session_.reset();
  socket_.reset();
  records_.reset();
  buffers_.reset();
  reader_.restart();
  if (afterwards_) home_.follow_up(std::exchange(afterwards_, nullptr));
  return home_.open.remove(alarm_);  // last, because the server may end as soon as it is empty
}

void connection::begin_stop() {
  turn([this] {
    socket_->plain().widen_send_buffer();
    if (phase_ == phase::upgraded) session_->leave();
    if (phase_ != phase::streaming) return;
    progress_.start(clock::now());
    cut_stream();
  });
}

void connection::close_if_idle() {
  turn([this] {
    read_now();
    if (phase_ == phase::waiting) close();
  });
}

void connection::stop() {
  turn([this] {
    if (phase_ == phase::handling) advance();
    close();
  });
}

void connection::check_credentials(const std::shared_ptr<const wire::tls_context>& current) {
  turn([&] {
    std::string why;
    if (current) why = socket_->tls() ? socket_->tls()->recheck_with(current) : "";
    else if (phase_ == phase::streaming && is_privileged_ && !may_post())
      why = "its token has been replaced";
    if (why.empty()) return;
    home_.tell(peer_ + " was disconnected: " + why);
    close();
  });
}

bool connection::is_replaceable(clock::time_point recently) const noexcept {
  if (is_surplus_) return false;
  const bool is_waiting = phase_ == phase::waiting;
  if (home_.options.for_anyone) {
    // The next request of a recently active client is probably on its way.
    if (is_waiting) return std::max(since_, socket_->last_received()) < recently;
    constexpr std::chrono::seconds replaceable_stall{30};
    return writing_ && progress_.has_stalled_for(replaceable_stall);
  }
  if (is_waiting) return true;
  return phase_ == phase::reading || phase_ == phase::draining ||
         (phase_ == phase::responding && (!is_privileged_ || since_ < recently));
}

std::optional<connection::rank> connection::replacement_rank(clock::time_point recently) {
  const std::lock_guard lock{mutex_};
  if (!socket_ || !is_replaceable(recently)) return std::nullopt;
  // A connection that has just been opened is idle too, but its request is about to arrive.
  return rank{phase_ != phase::waiting || since_ > recently, since_};
}

bool connection::close_if_replaceable(clock::time_point recently) {
  turn([&] {
    read_now();
    if (!is_replaceable(recently)) return;
    has_stalled_ = writing_ && home_.options.for_anyone;
    close();
  });
  return is_closed();
}

bool connection::close_if_draining() {
  turn([this] {
    if (phase_ == phase::draining) close();
  });
  return is_closed();
}

bool connection::is_closed() {
  const std::lock_guard lock{mutex_};
  return !socket_;
}

}  // namespace coppice::http
