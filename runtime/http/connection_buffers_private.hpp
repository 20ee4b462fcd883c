// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/buffer_budget_private.hpp>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>

namespace coppice::http {

class stream;

/// Counts the buffers of one connection as one holder of the node's `buffer_budget`. Thread-safe.
class connection_buffers final : public detail::buffer_holder,
                                 public std::enable_shared_from_this<connection_buffers> {
 public:
  enum class part : std::uint8_t {
    messages,  ///< the request that is being read, and the bytes that are being written
    reply,  ///< a large response, from its handler's reply until it is written
    frames,  ///< likewise for a WebSocket
    records  ///< what waits in the stream
  };

  /// `close` has the connection closed. Any thread may call it, also after the server's end.
  connection_buffers(std::shared_ptr<detail::buffer_budget> budget, std::function<void()> close);

  /// Calls for the same part must not overlap.
  void set(part which, std::size_t bytes);
  /// Calls must not overlap.
  void set_pace(detail::pace of_client);
  bool is_counted() const noexcept { return is_counted_; }
  /// See `buffer_budget::make_room`.
  bool make_room(std::size_t bytes) const { return !budget_ || budget_->make_room(bytes); }
  /// Call it after a part has grown, and without the lock of any stream.
  void enforce() const { account_.enforce(); }
  /// A release empties this stream at once, because its producer can outrun the connection.
  void attach(std::weak_ptr<stream> records);

  void release_buffers() override;
  bool is_released() const noexcept { return is_released_; }

 private:
  void update_account();

  const std::shared_ptr<detail::buffer_budget> budget_;
  const std::function<void()> close_;
  std::atomic<bool> is_released_{false}, is_counted_{false};
  detail::pace pace_ = detail::pace::unknown;
  std::mutex mutex_;
  detail::buffer_budget::account account_;
  std::array<std::size_t, 4> bytes_{};  ///< by part
  std::weak_ptr<stream> records_;
};

}  // namespace coppice::http
