// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/base/libcurl_private.hpp>

#include <nghttp2/nghttp2.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

namespace coppice::store {

struct grpc_call {
  std::string path;  ///< `/<service>/<method>`
  std::string_view token, request;  ///< an empty token is not sent
  std::chrono::milliseconds timeout;  ///< 0: there is none
  std::size_t max_response_bytes;  ///< of one message
  /// Receives each message of the response. Returns false to abort the call.
  std::function<bool(std::string)> on_message;
};

/// One HTTP/2 connection, for one gRPC call at a time. Functions block. Not thread-safe.
///
/// libcurl connects and encrypts, and nghttp2 does the framing. The HTTP/2 of libcurl 7.88 waits a
/// second during each large response, and loses the status of a request that is too large.
class grpc_channel {
 public:
  /// `handle` has the options for TLS. `server`: host and port.
  grpc_channel(libcurl::easy handle, std::string server, bool has_tls);
  grpc_channel(const grpc_channel&) = delete;
  grpc_channel& operator=(const grpc_channel&) = delete;

  result<void> connect(const std::stop_token& stop);
  /// Errors: `failed`, with the server's message. After any other, the channel is unusable:
  /// `overloaded`, a message is too large; `unreachable`, the outcome is unknown.
  result<void> call(const grpc_call& what, const std::stop_token& stop);

 private:
  /// The state of the current call.
  struct exchange {
    const grpc_call* what = nullptr;
    std::int32_t stream = 0;
    std::string unsent{};  ///< the request with its prefix
    std::size_t sent = 0;
    std::string received{};  ///< an incomplete message
    std::string http_status{}, grpc_status{}, grpc_message{};
    bool is_closed = false;
    std::optional<error> failure{};
  };

  void start_session();
  result<void> submit();
  result<void> run(const std::stop_token& stop);
  result<void> send_pending();
  result<bool> receive_available();
  bool on_data(std::string_view bytes);
  error transport_error(CURLcode code) const;

  std::array<char, CURL_ERROR_SIZE> curl_error_{};
  const libcurl::easy curl_;
  const std::string server_;
  const bool has_tls_;
  std::unique_ptr<nghttp2_session, libcurl::deleter<&nghttp2_session_del>> session_;
  curl_socket_t socket_ = CURL_SOCKET_BAD;
  bool has_greeted_ = false;  ///< the server has sent a frame
  std::string output_;
  std::size_t written_ = 0;  ///< of `output_`
  exchange current_;
};

}  // namespace coppice::store
