// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/stream.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <utility>

namespace coppice::detail {

class metric_series;

/// What a router and a connection share besides the stream, which owns it. A WebSocket is a
/// response with status 101 and a stream of JSON lines, each of which becomes a text frame.
struct client_link {
  /// Null for a stream that no router tracks.
  static std::shared_ptr<client_link>& of(http::stream& x) noexcept { return x.link_; }
  /// Leaves most of the stream's capacity to replies.
  static bool has_room(const http::stream& x) {
    const std::lock_guard lock{x.guard_};
    return x.waiting_.size() + x.in_flight_ < std::min(x.capacity_, x.default_capacity) / 4;
  }
  /// Unlike `stream::push`, it drops nothing. The caller bounds what waits. An answer may follow
  /// the end of the stream, which a topic can cause while a frame is in flight.
  static void push(http::stream& x, std::string_view record) {
    std::unique_lock lock{x.guard_};
    // An event stream's records are the user's JSON, which can begin like an answer.
    const bool answers_frame = x.format() == http::stream_format::json_lines && is_answer(record);
    if (x.detached_ || x.disconnect_ || (x.ended_ && !answers_frame)) return;
    x.append(record);
    if (answers_frame) {
      x.link_->waiting_answer_bytes += record.size();
      x.capacity_ += record.size();
    }
    x.finish_push(std::move(lock));
  }
  /// Ends the stream of a client that the router no longer serves.
  static void release(http::stream& x, std::uint16_t code) {
    x.link_->close_code = code;
    x.link_->is_released = true;
    x.end();
  }
  /// What waits. The previous call's lines have been written.
  static std::string take(http::stream& x) {
    x.written();
    if (client_link* const link = x.link_.get()) {
      const std::lock_guard lock{x.guard_};
      x.capacity_ -=
          std::exchange(link->taken_answer_bytes, std::exchange(link->waiting_answer_bytes, 0));
    }
    return x.take();
  }
  static void written_but(http::stream& x, std::size_t bytes) { x.written_but(bytes); }
  static bool is_at_end(const http::stream& x) { return x.at_end(); }
  /// Whether this line is the reply to a frame, or its error.
  static bool is_answer(std::string_view line) noexcept {
    return line.starts_with(R"({"reply":)") || line.starts_with(R"({"error":)");
  }

  ~client_link() { on_closed(); }

  std::function<void()> on_closed;
  /// The next frame is read when this one's answer has been written.
  std::function<void(std::string)> on_frame;
  std::size_t frame_bytes;
  std::chrono::milliseconds ping_interval;
  metric_series* timeouts;  ///< of sockets
  std::atomic<std::uint16_t> close_code{1001};  ///< for the end of the stream
  std::atomic<bool> is_released{false};  ///< no frame will be answered any more
  /// Added to the stream's capacity until written, because answers are not a topic's backlog. The
  /// stream's mutex protects them.
  std::size_t waiting_answer_bytes = 0, taken_answer_bytes = 0;
};

}  // namespace coppice::detail
