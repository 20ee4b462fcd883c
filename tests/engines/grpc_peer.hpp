// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <doctest/doctest.h>
#include <nghttp2/nghttp2.h>

#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace etcd_tools {

/// The server's side of a gRPC connection, for one call at a time.
class grpc_peer {
 public:
  struct call {
    std::string path, body;
  };

  explicit grpc_peer(int socket) : socket_(socket) {
    nghttp2_session_callbacks* callbacks = nullptr;
    REQUIRE(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_header_callback(
        callbacks,
        [](auto*, auto*, auto* name, auto name_size, auto* value, auto size, auto, void* self) {
          if (text_at(name, name_size) == ":path") of(self).next_.path = text_at(value, size);
          return 0;
        });
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(
        callbacks, [](auto*, auto, auto, auto* data, auto size, void* self) {
          of(self).next_.body += text_at(data, size);
          return 0;
        });
    nghttp2_session_callbacks_set_on_frame_recv_callback(
        callbacks, [](auto*, const nghttp2_frame* frame, void* self) {
          if (frame->hd.type == NGHTTP2_DATA && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0)
            of(self).stream_ = frame->hd.stream_id;
          return 0;
        });
    REQUIRE(nghttp2_session_server_new(&session_, callbacks, this) == 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, nullptr, 0);
  }
  ~grpc_peer() {
    nghttp2_session_del(session_);
    ::close(socket_);
  }
  grpc_peer(const grpc_peer&) = delete;
  grpc_peer& operator=(const grpc_peer&) = delete;

  /// Reads and writes once. False: the connection has ended.
  bool exchange() {
    std::array<std::uint8_t, 16'384> buffer{};
    const ssize_t size = ::recv(socket_, buffer.data(), buffer.size(), 0);
    return size > 0 &&
           nghttp2_session_mem_recv(session_, buffer.data(), static_cast<std::size_t>(size)) >= 0 &&
           flush();
  }
  bool has_call() const { return stream_ != 0; }
  /// Without the package's name, and without the message's prefix.
  call take_call() {
    const call whole = std::exchange(next_, {});
    return {whole.path.substr(whole.path.find('.') + 1), whole.body.substr(prefix_bytes)};
  }
  bool refuse(std::string_view why) {
    const std::array fields{field(":status", "200"), field("grpc-status", "2"),
                            field("grpc-message", why)};
    nghttp2_submit_response(session_, std::exchange(stream_, 0), fields.data(), fields.size(),
                            nullptr);
    return flush();
  }
  bool answer(std::string_view message) {
    unsent_ = std::string(1, '\0');
    for (const int shift : {24, 16, 8, 0}) unsent_ += static_cast<char>(message.size() >> shift);
    unsent_ += message;
    const nghttp2_data_provider body{{}, &read_body};
    const nghttp2_nv status = field(":status", "200");
    nghttp2_submit_response(session_, std::exchange(stream_, 0), &status, 1, &body);
    return flush();
  }

 private:
  static constexpr std::size_t prefix_bytes = 5;

  static grpc_peer& of(void* self) { return *static_cast<grpc_peer*>(self); }
  static std::string_view text_at(const std::uint8_t* data, std::size_t size) {
    return {reinterpret_cast<const char*>(data), size};
  }
  static nghttp2_nv field(std::string_view name, std::string_view value) {
    const auto bytes = [](std::string_view text) {
      return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
    };
    return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
  }
  static ssize_t read_body(nghttp2_session* session, std::int32_t stream, std::uint8_t* to,
                           std::size_t room, std::uint32_t* flags, nghttp2_data_source*,
                           void* self) {
    std::string& unsent = of(self).unsent_;
    const std::size_t size = unsent.copy(reinterpret_cast<char*>(to), room);
    if (unsent.erase(0, size).empty()) {
      *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
      const nghttp2_nv status = field("grpc-status", "0");
      nghttp2_submit_trailer(session, stream, &status, 1);
    }
    return static_cast<ssize_t>(size);
  }
  bool flush() {
    std::string all;
    const std::uint8_t* data = nullptr;
    while (const ssize_t size = nghttp2_session_mem_send(session_, &data)) {
      if (size < 0) return false;
      all += text_at(data, static_cast<std::size_t>(size));
    }
    return ::send(socket_, all.data(), all.size(), MSG_NOSIGNAL) == std::ssize(all);
  }

  const int socket_;
  nghttp2_session* session_ = nullptr;
  call next_;
  std::int32_t stream_ = 0;  ///< of the complete call
  std::string unsent_;
};

}  // namespace etcd_tools
