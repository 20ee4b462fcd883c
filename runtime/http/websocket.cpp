// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/websocket_private.hpp>

#include <coppice/actors/detail/metric_registry.hpp>
#include <coppice/runtime/http/channel_stream_private.hpp>
#include <coppice/runtime/http/client_link_private.hpp>

#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/websocket/stream.hpp>

namespace coppice::http {

class beast_session final : public websocket_session,
                            public std::enable_shared_from_this<beast_session> {
 public:
  using clock = std::chrono::steady_clock;
  using failure = boost::system::error_code;

  beast_session(std::shared_ptr<channel> over, std::shared_ptr<stream> lines, const limits& bounds,
                std::function<void()> on_end)
      : channel_(std::move(over)),
        lines_(std::move(lines)),
        write_timeout_(bounds.write_deadline),
        on_end_(std::move(on_end)) {
    socket_.auto_fragment(false);
    socket_.read_message_max(
        std::max<std::size_t>(std::min(bounds.body_bytes, link_.frame_bytes), 1));
    socket_.control_callback([this](auto, auto) { note_heard(); });
    socket_.set_option(boost::beast::websocket::stream_base::decorator{
        [](boost::beast::websocket::response_type& r) { r.set("Server", "coppice"); }});
  }

  void start(const boost::beast::http::request_header<>& upgrade) {
    writing_since_ = clock::now();
    socket_.async_accept(
        boost::beast::websocket::request_type{upgrade},
        [me = shared_from_this()](failure failed) { me->on_written(failed, true); });
  }

  void flush() override {
    if (writing_since_) return;
    if (unwritten_.empty()) {
      detail::client_link::take(*lines_).swap(batch_);  // an assignment would keep its memory
      unwritten_ = batch_;
    }
    const bool is_released = link_.is_released;  // read first, because an answer may precede it
    const bool is_at_end = unwritten_.empty() && detail::client_link::is_at_end(*lines_);
    if (is_awaiting_answer_ ? is_released && is_at_end : is_leaving_ || is_at_end) return close();
    if (unwritten_.empty()) return;
    const std::string_view line = unwritten_.substr(0, unwritten_.find('\n'));
    unwritten_.remove_prefix(line.size() + 1);
    writing_since_ = clock::now();
    socket_.async_write(boost::asio::buffer(line),
                        [me = shared_from_this(), is_answer = detail::client_link::is_answer(line)](
                            failure failed, std::size_t) { me->on_written(failed, is_answer); });
  }

  void leave() override {
    is_stopping_ = true;
    progress_at_ = clock::now();
    lines_->end();  // or a backlog of further events could disconnect the client before its answer
    close_after_answer();
  }

  void on_tick(clock::time_point now) override {
    // A read that begins after the end of the input has been reported may never complete. Closing
    // with unread input would reset the connection.
    if (failure ignored;
        is_draining_ && channel_->has_peer_closed() && channel_->socket().available(ignored) == 0)
      return on_end_();
    if (socket_.next_layer().take_activity()) note_heard();
    if (writing_since_ || is_awaiting_pong_) note_progress(now);
    if (writing_since_ && is_overdue(*writing_since_, now))
      return is_draining_ ? on_end_() : time_out();
    // Nothing is read while the actor works, so silence then says nothing about the client.
    if (!is_reading_ || is_leaving_ || now - quiet_since_ < link_.ping_interval) return;
    if (std::exchange(is_awaiting_pong_, true)) return time_out();
    quiet_since_ = now;
    if (!std::exchange(is_pinging_, true))
      socket_.async_ping({}, [me = shared_from_this()](failure) {
        me->is_pinging_ = false;
        me->ping_position_ = me->channel_->unacknowledged_bytes();
        me->ping_position_ += me->channel_->acknowledged_bytes();
      });
  }

 private:
  /// A write or a ping can wait for long behind earlier output, although the client keeps reading.
  void note_progress(clock::time_point now) {
    const std::uint64_t before = std::exchange(acknowledged_, channel_->acknowledged_bytes());
    if (before == acknowledged_) return;
    progress_at_ = now;
    if (is_awaiting_pong_ && (is_pinging_ || before < ping_position_)) quiet_since_ = now;
  }

  bool is_overdue(clock::time_point since, clock::time_point now) const {
    since = std::max(since, progress_at_);
    if (now - since > write_timeout_) return true;
    if (!is_stopping_ && !is_closing_) return false;
    const bool is_delivered = channel_->unacknowledged_bytes() == 0;
    // A slow reader acknowledges in large steps, and its input would reset a closed connection.
    if (!is_delivered || !is_stopping_) since = std::max(since, quiet_since_);
    // A stalled client must not delay a shutdown, nor keep a finished connection.
    return (is_stopping_ || is_delivered) && now - since > std::chrono::seconds{1};
  }

  void close_after_answer() {
    is_leaving_ = true;
    flush();
  }

  /// Ends the output, and waits for the client to close the connection.
  void drain() {
    if (std::exchange(is_draining_, true)) return;
    is_leaving_ = is_closing_ = true;
    writing_since_ = clock::now();
    channel_->finish();
    discarded_.resize(std::size_t{4} * 1024);
    discard_input();
  }

  void discard_input() {
    note_heard();
    channel_->socket().async_read_some(boost::asio::buffer(discarded_),
                                       [me = shared_from_this()](failure failed, std::size_t) {
                                         if (failed) me->on_end_();
                                         else me->discard_input();
                                       });
  }

  void time_out() {
    link_.timeouts->add(1);
    on_end_();
  }

  void note_heard() {
    quiet_since_ = clock::now();
    is_awaiting_pong_ = false;
  }

  void on_written(failure failed, bool may_read) {
    if (is_draining_) return;
    // A pending read may be completing the client's closing handshake.
    if (failed) return is_reading_ ? close_after_answer() : drain();
    writing_since_.reset();
    if (may_read) is_awaiting_answer_ = false;
    if (may_read && !is_leaving_) read();
    flush();
  }

  void read() {
    is_reading_ = true;
    note_heard();
    socket_.async_read(
        frame_, [me = shared_from_this()](failure failed, std::size_t) { me->on_read(failed); });
  }

  void on_read(failure failed) {
    is_reading_ = false;
    if (failed) return drain();
    if (is_leaving_) return;
    if (socket_.got_binary()) {
      link_.close_code = boost::beast::websocket::close_code::unknown_data;
      return close_after_answer();
    }
    is_awaiting_answer_ = true;
    link_.on_frame({static_cast<const char*>(frame_.data().data()), frame_.size()});
    frame_.clear();
    if (constexpr std::size_t kept_bytes = 4'096; frame_.capacity() > kept_bytes)
      frame_.shrink_to_fit();
  }

  void close() {
    is_leaving_ = is_closing_ = true;
    writing_since_ = clock::now();
    socket_.async_close({link_.close_code.load()},
                        [me = shared_from_this()](failure) { me->drain(); });
  }

  const std::shared_ptr<channel> channel_;
  const std::shared_ptr<stream> lines_;
  detail::client_link& link_ = *detail::client_link::of(*lines_);
  const std::chrono::milliseconds write_timeout_;
  const std::function<void()> on_end_;
  boost::beast::websocket::stream<channel_stream, false> socket_{*channel_};
  boost::beast::flat_buffer frame_;
  std::string batch_, discarded_;
  std::string_view unwritten_;  ///< of the batch
  std::optional<clock::time_point> writing_since_;
  clock::time_point quiet_since_{}, progress_at_{};
  std::uint64_t acknowledged_ = 0, ping_position_ = 0;  ///< in the connection's output
  bool is_stopping_ = false, is_closing_ = false, is_draining_ = false;
  bool is_reading_ = false, is_awaiting_answer_ = false, is_leaving_ = false;
  bool is_pinging_ = false, is_awaiting_pong_ = false;
};

std::shared_ptr<websocket_session> websocket_session::accept(
    std::shared_ptr<channel> over, const boost::beast::http::request_header<>& upgrade,
    std::shared_ptr<stream> lines, const limits& bounds, std::function<void()> on_end) {
  auto made =
      std::make_shared<beast_session>(std::move(over), std::move(lines), bounds, std::move(on_end));
  made->start(upgrade);
  return made;
}

}  // namespace coppice::http
