// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

namespace coppice::detail {
struct client_link;
template <class Reply>
struct unread_reply;
}// namespace coppice::detail

/// A response without an end: records for one client, written by whatever thread has changes to
/// report.
///
///     auto news = std::make_shared<coppice::http::stream>();
///     watchers.push_back(news);                       // pushes later, from any thread
///     return coppice::http::response{.records = news};
///
/// A client may read slower than there is news. So a stream is bounded: what finds no room is left
/// out, and the client is told how many records it has missed, at the place where they are
/// missing: `{"lost":12}`. The producer is told too, and may send the whole state once the
/// client has caught up.
///
/// Only `end` completes the response. If a record was left out, the listener stops before the end,
/// or no producer has a `shared_ptr` to the stream any more, the client sees an incomplete
/// response.
namespace coppice::http {

class connection_buffers;
struct response;

/// How a stream's records are written.
enum class stream_format : std::uint8_t {
  json_lines,    ///< one JSON text a line; empty lines keep the connection alive
  event_stream,  ///< for browsers: server-sent events, one `data:` line each
};

/// The records of one response. All members may be called from any thread.
class stream {
 public:
  /// Once the response is being sent, the server's `stream_bytes` applies, unless `capacity` is
  /// given and larger.
  explicit stream(stream_format format = stream_format::json_lines,
                  std::size_t capacity = default_capacity);

  /// A record: one JSON text without line breaks. False: it found no room, or nobody reads any
  /// more. A record larger than the whole capacity is taken while nothing else waits.
  bool push(std::string_view record);
  /// For a feed: `end` completes the response although records were left out.
  void allow_gaps();
  /// The client gets what waits, then the end.
  void end();
  /// Discards what waits, and closes the connection even if the client does not read.
  void disconnect();
  /// The client is gone, its response was never sent, or `end` was called: pushing is no use.
  bool closed() const;
  /// Everything pushed so far has been handed to the operating system.
  bool caught_up() const;

  stream_format format() const noexcept { return format_; }

 private:
  friend class connection;
  friend struct detail::client_link;
  friend struct detail::unread_reply<response>;

  static constexpr std::size_t default_capacity = std::size_t{1024} * 1024;

  void append(std::string_view record);
  void tell_gap();
  void count_waiting();
  void discard_waiting();
  /// Wakes the connection. Then unlocks, because the node's budget may release this very stream.
  void finish_push(std::unique_lock<std::mutex> lock);
  void attach(std::size_t capacity, std::size_t spare_bytes,
              std::shared_ptr<connection_buffers> buffers, std::function<void()> wake);
  void detach();
  /// A response with this stream has been dropped. Another one may still attach it.
  void abandon();
  /// Like `end`. False: the producer had called that.
  bool interrupt();
  /// What waits; it counts as waiting until `written`.
  std::string take();
  /// Only this many of the taken bytes still wait.
  void written_but(std::size_t bytes);
  void written();
  bool at_end() const;
  bool is_incomplete() const;
  bool wants_disconnect() const;

  const stream_format format_;
  mutable std::mutex guard_;
  std::size_t capacity_;
  std::string waiting_;
  std::size_t in_flight_ = 0;  ///< bytes taken and not yet written
  std::uint64_t lost_ = 0;     ///< records since the gap was last told
  bool ended_ = false;         ///< by the producer
  bool disconnect_ = false;    ///< by the producer
  bool detached_ = false;      ///< by the connection
  bool is_abandoned_ = false, has_gap_ = false, allows_gaps_ = false;
  std::function<void()> wake_;
  std::shared_ptr<detail::client_link> link_;
  std::shared_ptr<connection_buffers> buffers_;  ///< while attached
};

}  // namespace coppice::http
