// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/websocket_private.hpp>

#include <coppice/actors/detail/metric_registry.hpp>
#include <coppice/runtime/http/client_link_private.hpp>
#include <coppice/runtime/http/connection_buffers_private.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/runtime/http/websocket_io_private.hpp>
#include <coppice/runtime/http/websocket_state_private.hpp>

#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/websocket/stream.hpp>

namespace coppice::http {

/// Reports events to a `websocket_state`, and executes its actions with Beast.
class beast_session final : public websocket_session {
 public:
  using clock = server_clock;
  using failure = boost::system::error_code;
  using action = websocket_state::action;

  beast_session(const parts& of, const limits& bounds)
      : client_(of.socket),
        lines_(of.lines),
        buffers_(of.buffers),
        state_({.write = bounds.write_deadline, .ping_interval = link_.ping_interval},
               clock::now()),
        socket_(of.socket, of.context) {
    socket_.auto_fragment(false);
    socket_.read_message_max(
        std::max<std::size_t>(std::min(bounds.body_bytes, link_.frame_bytes), 1));
    socket_.control_callback([this](boost::beast::websocket::frame_type type, auto) {
      if (type == boost::beast::websocket::frame_type::pong) state_.on_pong();
      state_.on_heard(clock::now());
    });
    socket_.set_option(boost::beast::websocket::stream_base::decorator{
        [](boost::beast::websocket::response_type& r) { r.set("Server", "coppice"); }});
  }

  void start(const request_head& head) {
    constexpr std::size_t max_field_bytes = 60'000;  // Beast throws beyond 64 KiB
    const auto text = [](std::string_view x) {
      return boost::beast::string_view{x.data(), x.size()};
    };
    boost::beast::websocket::request_type upgrade;
    upgrade.method_string(text(head.method()));
    upgrade.version(head.is_1_1() ? 11 : 10);
    // Beast reads only the first line of each name.
    for (const auto& [name, value] : head.to_request().headers)
      if (name == "host" || name == "connection" || name == "upgrade" ||
          name.starts_with("sec-websocket-"))
        upgrade.insert(text(name), text(std::string_view{value}.substr(0, max_field_bytes)));
    socket_.async_accept(upgrade, [this](failure failed) { on_written(failed, true); });
  }

  bool step() override {
    if (is_draining()) return discard_input();
    if (socket_.next_layer().take_activity()) state_.on_heard(clock::now());
    return socket_.next_layer().step();
  }

  void flush() override {
    if (!state_.can_write()) return;
    if (unwritten_.empty()) {
      detail::client_link::take(lines_).swap(batch_);  // an assignment would keep its memory
      unwritten_ = batch_;
      count_buffers();
    }
    websocket_state::output lines;
    lines.has_line = !unwritten_.empty();
    lines.is_released = link_.is_released;  // read first, because an answer may precede it
    lines.is_at_end = !lines.has_line && detail::client_link::is_at_end(lines_);
    execute(state_.on_output(lines, clock::now()));
  }

  void leave() override { execute(state_.on_stop(clock::now())); }

  void on_tick(clock::time_point now) override {
    websocket_state::transport seen;
    if (state_.needs_client_left())
      seen.has_client_left =
          client_.plain().has_peer_closed() && !client_.plain().has_unread_input();
    if (state_.needs_acknowledged_bytes())
      seen.acknowledged_bytes = client_.plain().acknowledged_bytes();
    if (state_.needs_unacknowledged_bytes())
      seen.unacknowledged_bytes = client_.plain().unacknowledged_bytes();
    execute(state_.on_tick(seen, now));
  }

  clock::time_point next_tick() const override { return state_.next_tick(); }
  detail::pace pace(clock::time_point now) const override { return state_.pace(now); }
  bool wants_input() const override { return is_draining() || socket_.next_layer().is_reading(); }
  bool has_ended() const override { return state_.current() == websocket_state::phase::ended; }

 private:
  void execute(action what) {
    switch (what) {
      case action::wait: return;
      case action::flush: return flush();
      case action::read: read(); return flush();
      case action::deliver: return deliver();
      case action::reject:
        link_.close_code = boost::beast::websocket::close_code::unknown_data;
        return flush();
      case action::end_events: lines_.end(); return flush();
      case action::write: return write();
      case action::ping: return ping();
      case action::close: return close();
      case action::drain: return client_.finish();
      case action::end: return;
      case action::time_out: return link_.timeouts->add(1);
    }
  }

  void count_buffers() {
    buffers_.set(connection_buffers::part::frames, frame_.size() + batch_.capacity());
    buffers_.enforce();
  }

  /// Reads in parts, so that an unfinished message is counted.
  void read() {
    constexpr std::size_t any_size = 0;
    socket_.async_read_some(frame_, any_size,
                            [this](failure failed, std::size_t) { on_read(failed); });
  }

  void on_read(failure failed) {
    count_buffers();
    if (!failed && !socket_.is_message_done()) return read();
    execute(failed ? state_.on_read_failed(clock::now()) : state_.on_message(socket_.got_binary()));
  }

  void deliver() {
    link_.on_frame({static_cast<const char*>(frame_.data().data()), frame_.size()});
    frame_.clear();
    if (constexpr std::size_t kept_bytes = 4'096; frame_.capacity() > kept_bytes)
      frame_.shrink_to_fit();
    count_buffers();
  }

  void write() {
    if (constexpr std::size_t large_batch_bytes = 65'536; batch_.size() > large_batch_bytes)
      detail::client_link::written_but(lines_, unwritten_.size());
    const std::string_view line = unwritten_.substr(0, unwritten_.find('\n'));
    unwritten_.remove_prefix(line.size() + 1);
    socket_.async_write(boost::asio::buffer(line),
                        [this, is_answer = detail::client_link::is_answer(line)](
                            failure failed, std::size_t) { on_written(failed, is_answer); });
  }

  void on_written(failure failed, bool is_answer) {
    const clock::time_point now = clock::now();
    execute(failed ? state_.on_write_failed(now) : state_.on_written(is_answer, now));
  }

  void ping() {
    socket_.async_ping(
        {}, [this](failure) { state_.on_ping_written(client_.plain().written_bytes()); });
  }

  void close() {
    socket_.async_close({link_.close_code.load()},
                        [this](failure) { execute(state_.on_close_completed(clock::now())); });
  }

  bool discard_input() {
    if (!client_.discard()) return false;
    state_.on_heard(clock::now());
    if (client_.is_drained()) execute(state_.on_drained());
    return true;
  }

  bool is_draining() const noexcept { return state_.current() == websocket_state::phase::draining; }

  client_socket& client_;
  stream& lines_;
  connection_buffers& buffers_;
  detail::client_link& link_ = *detail::client_link::of(lines_);
  websocket_state state_;
  boost::beast::flat_buffer frame_;
  std::string batch_;
  std::string_view unwritten_;  ///< of the batch
  /// Last, because its operations refer to the other members.
  boost::beast::websocket::stream<websocket_io, false> socket_;
};

std::unique_ptr<websocket_session> websocket_session::accept(const parts& of,
                                                             const request_head& upgrade,
                                                             const limits& bounds) {
  auto made = std::make_unique<beast_session>(of, bounds);
  made->start(upgrade);
  return made;
}

}  // namespace coppice::http
