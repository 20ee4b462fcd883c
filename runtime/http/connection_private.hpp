// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/client_socket_private.hpp>
#include <coppice/runtime/http/connection_buffers_private.hpp>
#include <coppice/runtime/http/request_reader_private.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/runtime/http/server_private.hpp>
#include <coppice/runtime/http/websocket_private.hpp>

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace coppice::http {

/// One client connection. Thread-safe: each public function is a *turn*, which locks the
/// connection, applies its event, and then reads and writes as far as it can. A listener's turns
/// run on the workers and on the network thread. Once closed, it refers to nothing in its server.
class connection final : public detail::io_waiter, public std::enable_shared_from_this<connection> {
 public:
  using clock = server_clock;
  /// How readily a connection makes room for a new one; the lowest goes first.
  using rank = std::pair<bool, clock::time_point>;

  /// `is_surplus`: it is above the limit, and the server has counted it as refused. It only reads
  /// one header, because a browser needs a refusal that fits its request.
  connection(server::implementation& home, unique_fd socket, std::string peer, bool is_surplus);

  void begin();
  void on_ready(detail::io_event what) override;
  void on_tick(clock::time_point now);
  /// The server begins to stop. A stream's client gets what is buffered, and nothing more.
  void begin_stop();
  void close_if_idle();
  /// Writes a response that has already arrived, as far as the kernel takes it, and closes.
  void stop();
  /// Closes it if its certificate, or the token of its stream, has been withdrawn.
  void check_credentials(const std::shared_ptr<const wire::tls_context>& current);

  /// None: no new connection may take its place. A response is slow if it began before `recently`.
  std::optional<rank> replacement_rank(clock::time_point recently);
  /// False: it has become busy since `replacement_rank`.
  bool close_if_replaceable(clock::time_point recently);
  /// False: it has not been answered yet.
  bool close_if_draining();
  bool is_closed();

 private:
  friend class way_back;

  enum class phase : std::uint8_t {
    waiting,  ///< for the TLS handshake or a request's first byte
    reading,  ///< a request
    handling,  ///< the request is queued or being handled
    responding,  ///< the response is being written
    following_up,  ///< `response::afterwards` runs on another thread
    streaming,
    upgraded,  ///< to a WebSocket
    draining,  ///< output is complete; further input is discarded
    closed,
  };
  /// What other threads leave for the next turn. They may hold any lock, also the connection's.
  struct inbox {
    std::mutex mutex;
    std::uint64_t awaited = 0;  ///< the number of the request whose response is wanted; 0: none
    std::optional<response> reply;
    bool lacks_memory = false;  ///< for the body of `reply`, which is dropped
    bool is_closed = false;
    std::atomic<bool> has_reply{false}, is_posted{false};
  };

  /// How the server finds out that the client has left while its request is being handled.
  enum class departure_check : std::uint8_t { at_each_tick, at_input, never };

  /// How long a connection stays open for a silent client after its last response.
  static constexpr std::chrono::milliseconds drain_time{1'000};

  const http::limits& limits() const noexcept { return home_.options.limits; }

  // connection.cpp: turns and deadlines.
  template <class Event>
  void turn(Event apply);
  void advance();
  bool step();
  void read_now();
  bool wants_input() const;
  clock::time_point next_tick() const;
  clock::time_point next_deadline() const;
  void count_buffers(bool is_tick = false);
  detail::pace pace() const;
  void check_progress(clock::time_point now);
  void check_departure();
  void wake();
  void wake(const std::lock_guard<std::mutex>& inbox_lock);
  void close() noexcept { phase_ = phase::closed; }
  std::shared_ptr<connection> retire();
  void time_out();
  bool is_replaceable(clock::time_point recently) const noexcept;
  bool has_left() const noexcept;
  void at_work(bool now) noexcept;
  void set_partly_read(bool now) noexcept;

  // connection_requests.cpp: from the first byte to the handler.
  void expect_request(std::chrono::milliseconds within);
  bool read_request();
  void refuse_handshake();
  void parse();
  bool skip_empty_lines();
  bool accept_header();
  void continue_reading();
  std::optional<response> check_host() const;
  std::optional<response> check_method() const;
  std::optional<response> validate_request();
  bool may_post() const;
  void handle_request();
  void hand_over(request asked);
  void hand_over_for_later(request&& asked);

  // connection_responses.cpp: from the handler to the last byte.
  void deliver(std::uint64_t number, response& answer);
  bool take_reply(bool gives_up);
  void on_handled(response answer);
  response adapted(response refused) const;
  void count_refusal(const response& with) const;
  void refuse(unsigned status, std::string_view error, std::string_view hint);
  void refuse_surplus();
  void respond(response&& answer, bool keep);
  void refuse_for_memory(response& answer) const;
  void report_response(unsigned status, clock::time_point now) const;
  void begin_write(clock::time_point now);
  void on_written();
  void after_response();
  void drain();
  bool discard_input();
  void attach_stream();
  void upgrade(std::shared_ptr<stream> lines);
  void cut_stream();
  void keep_stream_alive();
  bool continue_stream();
  void write_records(std::string records, bool last);

  server::implementation& home_;
  const bool is_surplus_;
  const std::string peer_;
  const bool from_this_machine_;
  inbox inbox_;
  std::atomic<bool> has_followed_up_{false};

  std::mutex mutex_;  ///< for all below
  std::optional<client_socket> socket_;  ///< none: it has retired
  connection_table::alarm alarm_;
  std::string certificate_;  ///< the client's name; empty until a TLS handshake completes
  request_reader reader_;
  phase phase_ = phase::waiting;
  clock::time_point deadline_{}, since_{};
  clock::time_point request_began_ = clock::now();  ///< when its first byte was read
  bool has_new_input_ = false;  ///< the parser has not seen all of it
  bool continued_ = false;  ///< 100 Continue was sent
  bool chunked_ = true;  ///< false for HTTP/1.0, where closing the connection ends the body
  bool keep_ = false;
  bool with_body_ = true;  ///< the current request is not a HEAD
  std::uint64_t number_ = 0;  ///< sequence number of the last deferred request
  bool busy_ = false;
  bool is_privileged_ = false;  ///< the client of the current request may POST
  std::shared_ptr<connection_buffers> buffers_;
  std::shared_ptr<stream> records_;
  std::unique_ptr<websocket_session> session_;
  std::function<void()> afterwards_;
  bool writing_ = false;  ///< a response, or records of a stream
  bool is_last_write_ = false;  ///< of a stream
  bool is_stream_cut_ = false;  ///< it has ended without its producer's `end`
  bool is_partly_read_ = false, has_stalled_ = false;
  departure_check departure_check_ = departure_check::at_each_tick;
  detail::peer_progress progress_;
  clock::time_point last_written_{};
  std::size_t stream_input_ = 0;  ///< bytes that the client has sent during a stream
};

template <class Event>
void connection::turn(Event apply) {
  std::shared_ptr<connection> last_owner;  // released after the mutex
  const std::lock_guard lock{mutex_};
  if (!socket_) return;
  apply();
  advance();
  if (phase_ == phase::closed) last_owner = retire();
}

}  // namespace coppice::http
