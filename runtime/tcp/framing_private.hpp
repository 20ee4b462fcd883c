// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/byte_queue_private.hpp>
#include <coppice/runtime/tcp/socket.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

/// How a byte stream is divided into frames. Pure.
namespace coppice::tcp {

struct framing {
  std::uint32_t length_bytes = 0;
  std::string delimiter{};
  std::size_t max_frame_bytes = 0;  ///< of incoming payloads
  frame_finder finder{};  ///< never called by the decoder; see `frame_decoder::lend`

  /// Why a reader would not get `payload` back as one frame. Null: it would.
  const char* refusal_of(std::string_view payload) const;
  void append_frame(std::string& to, std::string_view payload) const;
};

using detail::byte_queue;

class frame_decoder {
 public:
  enum class outcome : std::uint8_t { complete, incomplete, too_large, needs_search };

  /// Append arriving bytes to it.
  std::string& input() noexcept { return bytes_.back(); }
  /// Takes the next frame. `rules` must be the same in each call. A frame is `too_large` as soon as
  /// that is known, so its bytes need not be buffered.
  outcome next(const framing& rules, std::string& payload);
  std::size_t buffered() const noexcept { return bytes_.size(); }
  std::size_t allocated() const noexcept { return bytes_.allocated() + lent_; }
  /// After `needs_search`: the bytes for the framing's `finder`. No input may arrive and `next`
  /// must not be called until `on_searched` returns them with the finder's result.
  byte_queue lend() noexcept {
    lent_ = bytes_.allocated();
    return std::exchange(bytes_, {});
  }
  void on_searched(byte_queue bytes, std::size_t length) noexcept;
  void clear() {
    bytes_.consume(buffered());
    searched_ = found_ = lent_ = 0;
  }

 private:
  byte_queue bytes_;
  std::size_t searched_ = 0;  ///< no delimiter begins in this many bytes, or the finder saw them
  std::size_t found_ = 0;  ///< the finder's result for the next frame
  std::size_t lent_ = 0;
};

}  // namespace coppice::tcp
