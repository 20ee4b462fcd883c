// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/connection_buffers_private.hpp>
#include <coppice/runtime/http/request_reader_private.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/runtime/http/server_private.hpp>
#include <coppice/runtime/http/websocket_private.hpp>

#include <array>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <boost/beast/core/flat_buffer.hpp>

namespace coppice::http {

/// One client connection. All members run on the server's I/O thread.
class connection : public std::enable_shared_from_this<connection> {
 public:
  using clock = server_clock;

  /// `is_surplus`: it is above the limit, and the server has counted it as refused. It only reads
  /// one header, because a browser needs a refusal that fits its request.
  connection(server::implementation& home, boost::asio::ip::tcp::socket socket, bool is_surplus);

  void begin();
  void close();
  /// If it is streaming, the client gets what is buffered and then the end.
  void end_stream();
  void on_tick(clock::time_point now);
  void plan_tick();
  bool waiting() const noexcept { return phase_ == phase::waiting; }
  bool is_draining() const noexcept { return phase_ == phase::draining; }
  /// When it became idle, or began its response.
  clock::time_point since() const noexcept { return since_; }
  /// Whether a new connection may take its place. A response is slow if it began before `recently`.
  bool is_replaceable(clock::time_point recently) const noexcept;
  /// Closes it if its certificate, or the token of its stream, has been withdrawn.
  void check_credentials(const std::shared_ptr<const wire::tls_context>& current);

 private:
  enum class phase : std::uint8_t {
    waiting,  ///< for the TLS handshake or a request's first byte
    reading,  ///< a request
    handling,  ///< the request is queued or being handled
    responding,  ///< the response is being written
    streaming,
    upgraded,  ///< to a WebSocket
    draining,  ///< output is complete; further input is discarded
    closed,
  };

  static std::size_t buffer_bytes(const http::limits& l) { return l.header_bytes + l.body_bytes; }
  const http::limits& limits() const noexcept { return home_.options.limits; }

  void need_tick();
  void count_buffers();
  void secure();
  void expect_request(std::chrono::milliseconds within);
  void read();
  void parse();
  bool skip_empty_lines();
  bool accept_header();
  void continue_reading();
  void handle_request();
  void hand_over(request asked, bool keep, bool with_body);
  void hand_over_for_later(request asked);
  friend class way_back;
  void respond_later(std::uint64_t number, response answer);
  std::optional<response> check_host() const;
  std::optional<response> check_method() const;
  std::optional<response> validate_request();
  bool may_post() const;
  response adapted(response refused) const;
  void refuse_surplus();
  void count_refusal(const response& with) const;
  void refuse(unsigned status, std::string_view error, std::string_view hint);
  void respond(response answer, bool keep, bool with_body = true);
  void report_response(unsigned status) const;
  void on_written();
  void at_work(bool now) noexcept;
  bool has_left();
  void drain();
  void attach_stream(std::function<void()> wake);
  void begin_stream();
  void upgrade(std::shared_ptr<stream> lines);
  void write_stream();
  void write_records(std::string records, bool last);
  void watch_for_end();

  template <class Then>
  void write(std::string_view first, std::string_view second, Then then);

  server::implementation& home_;
  const std::shared_ptr<channel> channel_;
  const bool is_surplus_;
  connection_table::alarm alarm_;
  std::string peer_;
  std::string certificate_;  ///< the client's name; empty until a TLS handshake completes
  bool from_this_machine_ = false;
  boost::beast::flat_buffer buffer_;
  request_reader reader_;
  phase phase_ = phase::waiting;
  clock::time_point deadline_{}, since_{};
  clock::time_point request_began_ = clock::now();  ///< when its first byte was read
  bool timed_out_ = false;
  bool continued_ = false;  ///< 100 Continue was sent
  bool chunked_ = true;  ///< false for HTTP/1.0, where closing the connection ends the body
  bool keep_ = false;
  bool with_body_ = true;  ///< the current request is not a HEAD
  std::uint64_t number_ = 0;  ///< sequence number of the last deferred request
  bool busy_ = false;
  bool is_privileged_ = false;  ///< the client of the current request may POST
  std::string head_, body_;  ///< of the response
  std::shared_ptr<connection_buffers> buffers_;
  std::shared_ptr<stream> records_;
  std::shared_ptr<websocket_session> session_;
  std::function<void()> afterwards_;
  bool writing_ = false;
  clock::time_point last_written_{};
  std::array<char, 4096> scratch_{};
  std::size_t stream_input_ = 0;  ///< bytes that the client has sent during a stream
};

}  // namespace coppice::http
